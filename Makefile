# `make` alone prints this list. CI runs the targets that a developer runs.

# Every target that needs servers brings them up first and runs with their settings.
LOCAL := scripts/local run
CARGO := cargo
# Builds the program and the simulator of payment gateways, and prints their folder. `--examples` builds nothing more, but gives the
# dependencies the features that they have in tests, so that `make test` does not compile them again.
PROGRAMS := scripts/build --bins --examples
# A first build is faster without, and takes half the disk. To work on the code, set it to 1.
export CARGO_INCREMENTAL ?= 0
# Property tests draw the same cases in every run, like those that use `tests::seed()`.
export PROPTEST_RNG_SEED ?= $(or $(OVERDUE_TEST_SEED),1)
BENCH := scripts/bench
# Stops the servers that a killed `make guards` has left.
GUARDS_DOWN := test ! -d .local/guards || OVERDUE_LOCAL_DIR="$$PWD/.local/guards" scripts/local down
# Whose servers `make test-servers` takes.
DEBIAN ?= forky
# Number of conditions that `make guards` removes.
SAMPLE ?= $(if $(FILES),all,20)

.DEFAULT_GOAL := help
.PHONY: help up down status clean env program build release package demo test test-ci test-all examples faults fuzz guards test-schedules test-console test-deploy test-failover test-upgrade test-broker-upgrade test-servers test-rabbitmq-4 bench bench-more bench-alternatives bench-release bench-quick check fmt definitions

help: ## print this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "  make %-20s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

up: ## start a private RabbitMQ and PostgreSQL under .local/
	@scripts/local up

down: ## stop both servers and keep their data
	@$(GUARDS_DOWN)
	@scripts/local down

status: ## show which servers run
	@scripts/local status

clean: ## stop both servers and delete .local/
	@$(GUARDS_DOWN)
	@scripts/local clean

env: ## print the settings that connect to them, as shell exports
	@scripts/local env

program: ## build the program (development profile) and print its folder, for PATH
	@$(PROGRAMS)

build: ## build the program and its tests (development profile)
	@scripts/build --bins --tests >/dev/null

release: ## build the program for production and print its folder
	@scripts/build --release --package overdue

package: ## build the Debian package, archive, man pages and bill of materials in target/dist
	scripts/package all

demo: ## simulate a shop for 40 seconds, and check orders, stock and payments; SHOP=mall has its orders in MariaDB; WATCH=1 makes a dry run
ifeq ($(SHOP)$(WATCH),)
	programs=$$($(PROGRAMS)) && $(LOCAL) "$$programs/overdue" demo
else
	test -n "$$OVERDUE_SHOP_DATABASE_URL$$OVERDUE_SHOP_DATABASE_URL_FILE" || \
	  scripts/local need mariadbd mariadb-server-core mariadb-client-core
	programs=$$($(PROGRAMS)) && scripts/local run-apart $(or $(SHOP),mall) "$$programs/overdue" demo --shop $(or $(SHOP),mall) $(if $(WATCH),--watch)
endif

test: build ## run the unit tests, the consumer's tests and one test per feature; needs only RabbitMQ and PostgreSQL
	scripts/test test

test-ci: build ## run the tests that CI adds to those (installs languages and tools); PARTS="shops ledger" selects some
	scripts/test ci $(PARTS)

test-all: build ## run every test that needs no root (over an hour); PARTS="console deploy" selects some
	scripts/test all $(PARTS)

examples: build ## run the examples: a shop in Java, and clients in six languages
	OVERDUE_EXAMPLES_ORDERS=10000 OVERDUE_EXAMPLES_OUTAGE_S=30 scripts/test all examples

faults: build ## kill, disconnect and fill the servers repeatedly while orders arrive (half an hour)
	OVERDUE_FAULT_ROUNDS=$${OVERDUE_FAULT_ROUNDS:-5} scripts/test all faults

fuzz: ## parse random messages for a minute
	scripts/fuzz 60

guards: ## remove conditions one at a time, and list those that no test misses: twenty, or SAMPLE=all; FILES=timers/ selects files
	@scripts/guards $(if $(filter-out all,$(SAMPLE)),--sample $(SAMPLE)) $(if $(SEED),--seed $(SEED)) $(FILES)

test-schedules: build ## run ten thousand orders through random payments and crashes, and as many through the actions of staff
	@$(CARGO) test --quiet --test promises -- --list schedules | grep -q ': test$$' || { echo "error: no test is named schedules" >&2; exit 1; }
	OVERDUE_TEST_SEED=$${OVERDUE_TEST_SEED:-$$(date +%s)} OVERDUE_TEST_SCHEDULES=10000 \
	  $(LOCAL) $(CARGO) test --test promises -- schedules --nocapture --test-threads 8
	OVERDUE_TEST_SEED=$${OVERDUE_TEST_SEED:-$$(date +%s)} OVERDUE_TEST_SCHEDULES=2500 \
	  $(LOCAL) $(CARGO) test --test postgres_shops -- schedules:: --nocapture

test-console: build ## test the console with a million orders and sixty tabs; renew the manual's pictures
	OVERDUE_WRITE_DEFINITIONS=1 scripts/test all console

test-deploy: package build ## build, check and run image, chart, units and packages (over an hour; needs root)
	OVERDUE_TEST_DEPLOY=all scripts/test all deploy

test-failover: build ## lose a primary, RabbitMQ nodes and all data while orders arrive; print what it cost
	scripts/test all failover

test-upgrade: build ## compare the Rust API with the last release, and run both side by side; UPGRADE_FROM=commit runs another
	scripts/test all api upgrade

test-broker-upgrade: build ## replace RabbitMQ 4.0 by 4.3 while Overdue runs (needs root)
	newer="$$(scripts/debian forky)" && older="$$(scripts/debian trixie)" && \
	trap 'env $$newer scripts/local down; env $$older scripts/local down' EXIT && \
	env $$newer scripts/local up && eval "$$(env $$newer scripts/local env | sed -n 's/OVERDUE_\(AMQP\|MANAGEMENT\)_URL/OVERDUE_TEST_NEWER_\1_URL/p')" && \
	env $$older scripts/test root upgrade

test-servers: build ## test with the servers of another Debian release: DEBIAN=forky or trixie (needs root)
	unset OVERDUE_DATABASE_URL OVERDUE_AMQP_URL && servers="$$(scripts/debian $(DEBIAN))" && export $$servers && trap 'scripts/local down' EXIT && \
	scripts/test all unit statements promises postgres_shops extra faults failover

test-rabbitmq-4: ## same as `make test-servers DEBIAN=trixie`
	$(MAKE) test-servers DEBIAN=trixie

bench: ## measure the figures of the manual (over an hour); table, JSON and plot in bench/results/
	@$(BENCH)

bench-more: ## measure the rest, such as hot SKUs, partitions and webhooks (hours)
	@$(BENCH) --more --out bench/results/more

bench-alternatives: ## measure only the comparison with other ways to close orders
	@$(BENCH) --only alternatives --out bench/results/alternatives

bench-release: ## run the last release and this build in turns, and print the ratios (25 minutes after the builds)
	@$(BENCH) --against-release

bench-quick: ## as `make bench`, with fewer orders and one run of each
	@$(BENCH) --quick

# Clippy runs twice, because --all-targets skips the tests that have `test = false`.
# `cargo tree` fails if the fuzzer's lock file is outdated.
check: ## check formatting, lints, dependencies and licences
	$(CARGO) fmt --all --check
	$(CARGO) clippy --workspace --all-targets --features overdue/otel -- --deny warnings
	$(CARGO) clippy --workspace --test '*' --features overdue/otel -- --deny warnings
	$(CARGO) tree --locked --depth 0 --manifest-path fuzz/Cargo.toml
	scripts/lint
	scripts/check-layers
	scripts/check-circles
	scripts/check-licences

fmt: ## format the code
	$(CARGO) fmt --all

definitions: ## update the files that are generated from the code: topology, users, HTTP API, test vectors
	programs=$$(scripts/build --bins --tests) && \
	"$$programs/overdue" topology export >rabbitmq/definitions.json && "$$programs/overdue" topology users >rabbitmq/users.json
	OVERDUE_WRITE_DEFINITIONS=1 $(CARGO) test --package overdue-api description::
	OVERDUE_WRITE_DEFINITIONS=1 $(CARGO) test --test vectors
