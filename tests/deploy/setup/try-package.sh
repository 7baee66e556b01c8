#!/usr/bin/env bash
# usage: try-package.sh PACKAGE
# Installs the Debian package and both servers, runs `overdue setup`, and waits until an unpaid order closes.
# The release workflow runs it as root on a machine that is discarded afterwards.
set -euxo pipefail

DEBIAN_FRONTEND=noninteractive apt-get install --yes "$(realpath "$1")" postgresql rabbitmq-server
# A server that the machine already had may be stopped.
systemctl enable --now postgresql rabbitmq-server

overdue setup
overdue stock add tea 10
overdue order create A-1 --item tea=2 --payment-timeout 5s

timeout 2m bash <<'WAIT'
until overdue order show A-1 --json | grep '"status": "closed"'; do sleep 1; done
WAIT
overdue audit
overdue doctor
