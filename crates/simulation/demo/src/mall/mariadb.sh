#!/bin/sh
# Runs a temporary MariaDB server until standard input closes, then stops it and deletes its folder.
#
# Arguments: the folder, and `--user=root` or an empty string.
# The script signals its whole process group, so mariadb.rs starts it in a separate one.

folder=$1
user_option=$2

PATH=$PATH:/usr/sbin
cd "$folder" || exit

# POSIX sh has no arrays, so "$@" holds the options that both programs share.
set -- --innodb-log-file-size=8M --innodb-flush-log-at-trx-commit=0 ${user_option:+"$user_option"} \
    --datadir="$folder/data" --tmpdir="$folder"

{
    # With a trap, this subshell exits only after the server, which writes files while it shuts down.
    trap exit TERM
    mariadb-install-db --no-defaults --auth-root-authentication-method=normal --skip-test-db "$@" &&
        mariadbd --no-defaults "$@" --skip-networking --init-file="$folder/init.sql" \
            --socket="$folder/socket" --pid-file="$folder/pid"

    # mariadb.rs stops waiting for the socket when this file appears.
    : >ended
} >log 2>&1 </dev/null &

# Standard input closes when the demo exits, even if it is killed.
read -r _

# Stop the rest of the process group.
trap '' TERM
kill -TERM 0
wait

cd / && rm -rf "$folder"
