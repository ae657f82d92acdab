# Ringtail's front door. `make help` lists what there is.
SHELL := /bin/bash
.DEFAULT_GOAL := all
MAKEFLAGS += --no-print-directory

BUILD ?= build
BUILD_TYPE ?= Release
JOBS ?= $(shell nproc)
PYTHON ?= /usr/bin/python3
# What `make run`, the benchmarks, `soak-restarts`, `soak-memory`, `soak-overload`, `soak-moving`,
# `soak-standby` and `soak-container` pass on:
# make run ARGS="--amqp-port 5673"
ARGS ?=
# The broker that `make conformance AGAINST=rabbitmq` speaks to.
URL ?= amqp://guest:guest@127.0.0.1:5672
# And its HTTP API: without it the cases that need one are skipped.
MANAGEMENT ?=
# `make sim SEED=n` runs everything in the simulator with that seed alone; `make soak SEED=n`
# gives it to the feature mix.
SEED ?=
# How long `make fuzz` runs each target.
SECONDS ?= 60
# Where `make install` puts what was built: DESTDIR in front of PREFIX and of /etc.
DESTDIR ?=
PREFIX ?= /usr/local
CMAKE_FLAGS ?=
# Select tests: `make test LABEL=cluster NAME=backup CASE=stream` (the first two are regular
# expressions), and `make dev TEST=tests/unit/queue/outbox_test.cc`. They are read from
# the command line only, because such names are common in the environment.
LABEL :=
NAME :=
TEST :=
CASE :=
DEV_BUILD ?= build-dev
CLANG ?= $(shell command -v clang++-16 || echo clang++)
# The commits that `make soak` upgrades from: 0.1.0, 0.2.0 and 0.3.0.
FIRST_RELEASE := aef13f4
SECOND_RELEASE := cfb5e0a
LAST_RELEASE := 11d75241
# How long `make soak` injects faults in each run of the feature mix, in seconds.
SOAK_SECONDS ?= 600
# The seeds of `make soak-simulation`, and the rounds of each test of `make soak-faults`.
SOAK_SEEDS ?= 10000
SOAK_ROUNDS ?= 20
# The prefix of RabbitMQ 4.2.5. `make soak` installs it there with micromamba if it is missing.
RABBITMQ4 ?= $(BUILD)/rabbitmq4
# Each is a target of its own. `make -j2 soak` runs two at a time.
SOAK_PARTS := soak-simulation soak-mix soak-upgrades soak-faults soak-damage soak-rabbitmq \
  soak-restarts soak-memory soak-overload soak-moving soak-standby soak-container soak-glibc \
  soak-clang

SANITIZED := BUILD_TYPE=Debug
# The build runs its programs for their manuals; under ThreadSanitizer they may need this to start.
FIXED_ADDRESSES = $(shell setarch -R true 2>/dev/null && echo setarch -R)
FEATURE_MIX = $(PYTHON) tests/soak/run.py --broker-binary $(BUILD)/ringtail \
  --seconds $(SOAK_SECONDS) $(if $(SEED),--seed $(SEED))
MOVING = $(PYTHON) tests/soak/moving/run.py --broker-binary $(BUILD)/ringtail
RUN_TESTS = $(PYTHON) tests/run_all.py --build $(BUILD) $(if $(LABEL),-L '$(LABEL)') \
  $(if $(NAME),-R '$(NAME)') $(if $(CASE),--case "$$CASE")
CPP_FILES = $(shell find broker cluster gm queue tests tools -name '*.cc' -o -name '*.h' 2>/dev/null)

.PHONY: all run cluster test unit lint fmt asan tsan fuzz bench deps conformance sim model deb install clean help \
  soak dist compare degraded catchup configure node-programs programs everything soak-build \
  many-streams queue-features neighbours rabbitmq4 clang dev reference mutants release-check $(SOAK_PARTS)

export JOBS
export PYTHONPATH := $(CURDIR)/tests
$(SOAK_PARTS) conformance: export RINGTAIL_DEBUG_CHECKS := 1

# Warnings are errors in development builds, but not for those who only want the programs
# (tools/compile.sh). `make test WERROR=0` and `make WERROR=1` choose otherwise.
WERROR ?= $(if $(filter dev test soak soak-% unit asan tsan fuzz bench conformance sim,$(MAKECMDGOALS)),1,0)
export WERROR := $(WERROR)
export RINGTAIL_WERROR := $(WERROR)

all: ## build the broker and its tools in build/ (release build)
	@tools/deps.sh --check build
	@$(MAKE) programs

run: ## install build dependencies, build and start a local node (ARGS="--help")
	@tools/deps.sh build
	@tools/deps.sh page || echo "continuing without the management UI"
	@$(MAKE) node-programs
	@exec $(BUILD)/ringtail $(ARGS)

cluster: ## start three local nodes, or restart those that are down (Ctrl-C stops them)
	@tools/deps.sh --check build
	@$(MAKE) node-programs
	@exec tools/cluster.sh $(BUILD)/ringtail

dev: ## rebuild quickly after an edit, and run one test (TEST=file or program, CASE=text)
	@tools/deps.sh dev
	@$(MAKE) configure BUILD=$(DEV_BUILD) BUILD_TYPE=Dev CMAKE_FLAGS="-DRINGTAIL_UNITY=FOLDERS \
	  $$(command -v mold >/dev/null && echo -DCMAKE_EXE_LINKER_FLAGS=-fuse-ld=mold) $(CMAKE_FLAGS)"
	@PYTHON=$(PYTHON) tools/dev.sh $(DEV_BUILD) $(JOBS) '$(TEST)' $(if $(CASE),"$$CASE")

# CTest builds the C++ test programs while the first tests with real nodes run.
test: ## run all CI tests: lint, unit, simulation, fuzz corpora, real clients
	@tools/deps.sh test
	@$(MAKE) programs
	@$(RUN_TESTS)

release-check: ## run or resume the sampled long checks of a release (ARGS="--help")
	@$(PYTHON) tools/release_check.py $(ARGS)

mutants: ## check that the tests catch deliberate faults (ARGS="--help")
	@tools/deps.sh test
	@$(MAKE) configure
	@$(PYTHON) tests/mutants/run.py --build $(BUILD) $(ARGS)

soak: ## run long tests: all features under faults, bad disks, RabbitMQ as a peer, upgrades
soak: $(SOAK_PARTS)

soak-build:
	@tools/deps.sh soak
	@$(MAKE) everything

# Virtual time does not need the CPU on time, so with -j this part yields to the others.
soak-simulation: soak-build
	@seq 1 500 $(SOAK_SEEDS) | xargs -P $(JOBS) -I {} env RINGTAIL_SIM_SEED={} RINGTAIL_SIM_FACTOR=5 \
	  nice -n 19 $(BUILD)/sim_product -tc="the whole product*"
	@seq 1 500 $(SOAK_SEEDS) | xargs -P $(JOBS) -I {} env RINGTAIL_SIM_SEED={} RINGTAIL_SIM_FACTOR=10 \
	  nice -n 19 $(BUILD)/sim_product -tc="a standby keeps*"
	@RINGTAIL_SIM_FACTOR=20 nice -n 19 $(BUILD)/sim_tests -tc="one bad disk*"
	@RINGTAIL_SIM_FACTOR=10 nice -n 19 $(BUILD)/unit_cluster -tc="view search*"

soak-mix: soak-build
	@$(FEATURE_MIX)
	@$(FEATURE_MIX) --clock-skew 7200 --shards 3
	@$(FEATURE_MIX) --nodes 1

soak-upgrades: soak-build
	@tools/build_release.sh $(LAST_RELEASE) $(BUILD)/last-release
	@$(FEATURE_MIX) --old-binary $(BUILD)/last-release/build/ringtail
	@$(PYTHON) tests/cluster/quorum_persistence.py --broker-binary $(BUILD)/ringtail \
	  --old-binary $(BUILD)/last-release/build/ringtail
	@tools/build_release.sh $(SECOND_RELEASE) $(BUILD)/second-release
	@$(FEATURE_MIX) --old-binary $(BUILD)/second-release/build/ringtail
	@$(PYTHON) tests/cluster/explain.py --broker-binary $(BUILD)/ringtail \
	  --old-binary $(BUILD)/second-release/build/ringtail
	@tools/build_release.sh $(FIRST_RELEASE) $(BUILD)/first-release
	@$(PYTHON) tests/cluster/upgrade.py --broker-binary $(BUILD)/ringtail \
	  --old-binary $(BUILD)/first-release/build/ringtail

soak-faults: soak-build
	@$(PYTHON) tests/cluster/hung_disk.py --broker-binary $(BUILD)/ringtail
	@$(PYTHON) tests/cluster/slow_links.py --broker-binary $(BUILD)/ringtail
	@$(PYTHON) tests/cluster/chaos.py --broker-binary $(BUILD)/ringtail \
	  --rounds $$((2 * $(SOAK_ROUNDS)))
	@$(PYTHON) tests/protocols/failover.py --broker-binary $(BUILD)/ringtail \
	  --rounds $(SOAK_ROUNDS)
	@$(PYTHON) tests/cluster/stream_faults.py --broker-binary $(BUILD)/ringtail \
	  --rounds $(SOAK_ROUNDS)
	@$(PYTHON) tests/cluster/queue_feature_faults.py --broker-binary $(BUILD)/ringtail \
	  --rounds $(SOAK_ROUNDS)
	@$(PYTHON) tests/cluster/witness_cuts.py --broker-binary $(BUILD)/ringtail --partitions 63
	@$(PYTHON) tests/cluster/move.py --broker-binary $(BUILD)/ringtail --million
	@$(PYTHON) tests/cluster/backup_million.py --broker-binary $(BUILD)/ringtail

soak-restarts: soak-build
	@$(PYTHON) tests/soak/restarts/run.py --broker-binary $(BUILD)/ringtail $(ARGS)

soak-memory: soak-build
	@$(PYTHON) tests/soak/memory.py --broker-binary $(BUILD)/ringtail --seconds $(SOAK_SECONDS) \
	  $(if $(SEED),--seed $(SEED)) $(ARGS)

soak-overload: soak-build
	@$(PYTHON) tests/soak/overload.py --broker-binary $(BUILD)/ringtail $(ARGS)

soak-damage: soak-build
	@$(PYTHON) tests/cluster/damage.py --broker-binary $(BUILD)/ringtail --all

soak-rabbitmq: rabbitmq4 soak-build
	@$(PYTHON) tests/cluster/interoperation.py --broker-binary $(BUILD)/ringtail
	@$(PYTHON) tests/cluster/migrate_rabbitmq.py --broker-binary $(BUILD)/ringtail
	@$(PYTHON) tests/cluster/interoperation.py --broker-binary $(BUILD)/ringtail \
	  --rabbitmq $(abspath $(RABBITMQ4))
	@$(PYTHON) tests/cluster/migrate_rabbitmq.py --broker-binary $(BUILD)/ringtail \
	  --rabbitmq $(abspath $(RABBITMQ4)) --only there_and_back

soak-moving: rabbitmq4 soak-build
	@$(MOVING) --queues mirrored $(ARGS)
	@$(MOVING) --queues quorum --rabbitmq $(RABBITMQ4) $(ARGS)
	@$(PYTHON) tests/soak/moving/streams.py --broker-binary $(BUILD)/ringtail --rabbitmq $(RABBITMQ4)

soak-standby: soak-build
	@$(PYTHON) tests/soak/standby/run.py --broker-binary $(BUILD)/ringtail $(ARGS)

# Needs root, and Debian's mirror.
soak-container: soak-build
	@tools/packaging/deb.sh $(BUILD)
	@$(PYTHON) tests/container/run.py --build $(BUILD) $(ARGS)

# Needs Debian 12 on x86-64, and micromamba.
soak-glibc:
	@tools/deps.sh package
	@$(MAKE) programs
	@tests/packaging/old_glibc.sh "$$(tools/packaging/dist.sh $(BUILD))" $(BUILD)/old-glibc

soak-clang: clang
	@$(MAKE) test BUILD=build-clang LABEL=unit CMAKE_FLAGS=-DCMAKE_CXX_COMPILER=$(CLANG)

unit: ## run the quick tests: lint and unit tests
	@tools/deps.sh --check build
	@$(MAKE) configure
	@cmake --build $(BUILD) -j $(JOBS) --target unit_tests ringtail ringtail-reference
	@$(RUN_TESTS) -L '^(lint|unit)$$' --no-build

lint: ## check layers, sizes, banned words, formatting and docs; run linters on new files
	@status=0; \
	$(PYTHON) tools/lint_layers.py || status=1; \
	$(PYTHON) tools/lint_style.py || status=1; \
	$(PYTHON) tools/lint_new_code.py || status=1; \
	exit $$status

reference: ## regenerate docs/reference/ from the tables in the code
	@$(MAKE) programs
	@$(PYTHON) tools/gen_reference.py $(BUILD)

fmt: ## format the C++ files
	@clang-format -i $(CPP_FILES)

asan: ## run all tests under AddressSanitizer and UBSan
	@$(MAKE) test BUILD=build-asan $(SANITIZED) CMAKE_FLAGS=-DRINGTAIL_SANITIZE=address

tsan: ## run all tests under ThreadSanitizer
	@$(FIXED_ADDRESSES) $(MAKE) test BUILD=build-tsan $(SANITIZED) \
	  CMAKE_FLAGS=-DRINGTAIL_SANITIZE=thread

fuzz: ## run each libFuzzer target under ASan and UBSan (SECONDS=60 per target)
fuzz: clang
	@$(MAKE) configure BUILD=build-fuzz $(SANITIZED) \
	  CMAKE_FLAGS="-DCMAKE_CXX_COMPILER=$(CLANG) -DRINGTAIL_FUZZ=ON -DRINGTAIL_SANITIZE=address"
	@cmake --build build-fuzz -j $(JOBS) --target fuzz_targets
	@tools/fuzz.sh build-fuzz $(SECONDS)

bench: ## build and run the benchmarks in tests/bench
	@tools/deps.sh --check build
	@$(MAKE) configure
	@cmake --build $(BUILD) -j $(JOBS) --target bench_programs
	@for program in $(BUILD)/*_bench; do \
	  if [ -x "$$program" ]; then echo "== $$(basename $$program)"; "$$program" || exit 1; fi; \
	done

compare: ## benchmark a three-node cluster against RabbitMQ (ARGS="--help")
	@tools/deps.sh --check build >&2
	@$(MAKE) programs >&2
	@exec $(PYTHON) tests/bench/compare.py --broker-binary $(BUILD)/ringtail $(ARGS)

degraded: ## benchmark with a slow, frozen or killed replica, as root (ARGS="--help")
	@tools/deps.sh --check build >&2
	@$(MAKE) programs >&2
	@exec $(PYTHON) tests/bench/degraded.py --broker-binary $(BUILD)/ringtail $(ARGS)

catchup: ## benchmark the return of a replica with a large backlog (ARGS="--help")
	@tools/deps.sh --check build >&2
	@$(MAKE) programs >&2
	@exec $(PYTHON) tests/bench/catch_up.py --broker-binary $(BUILD)/ringtail $(ARGS)

many-streams: ## benchmark the memory and the restart of a node with 1,000 streams (ARGS="--help")
	@tools/deps.sh --check build >&2
	@$(MAKE) programs >&2
	@exec $(PYTHON) tests/bench/many_streams.py --broker-binary $(BUILD)/ringtail $(ARGS)

neighbours: ## benchmark a small application beside busy ones (ARGS="--help")
	@tools/deps.sh --check build >&2
	@$(MAKE) programs >&2
	@exec $(PYTHON) tests/bench/neighbours.py --broker-binary $(BUILD)/ringtail $(ARGS)

queue-features: ## benchmark retries, message groups and deduplication (ARGS="--help")
	@tools/deps.sh --check build >&2
	@$(MAKE) programs >&2
	@exec $(PYTHON) tests/bench/queue_features.py --broker-binary $(BUILD)/ringtail $(ARGS)

conformance: ## test real clients against a node, or AGAINST=rabbitmq [URL=] [MANAGEMENT=]
	@tools/deps.sh test
ifdef AGAINST
	@$(PYTHON) tests/conformance/run.py --against $(AGAINST) --url $(URL) \
	  --management "$(MANAGEMENT)" --build-dir $(BUILD)
else
	@$(MAKE) programs
	@$(PYTHON) tests/conformance/run.py --broker-binary $(BUILD)/ringtail --build-dir $(BUILD)
endif

sim: ## run the simulation tests with ten times the usual seeds, or with one (SEED=n)
	@tools/deps.sh --check build
	@$(MAKE) configure
	@cmake --build $(BUILD) -j $(JOBS) --target sim_programs
	@$(if $(SEED),RINGTAIL_SIM_SEED=$(SEED) RINGTAIL_SIM_FACTOR=0,RINGTAIL_SIM_FACTOR=10) \
	  $(RUN_TESTS) -L sim --no-build

model: ## model-check the gm/ ring protocol and deliberately broken variants with Spin
	@tools/deps.sh model
	@$(PYTHON) gm/model/check.py $(BUILD)/model

deb: ## build Debian packages in build/
	@tools/deps.sh package
	@$(MAKE) programs
	@tools/packaging/deb.sh $(BUILD)

dist: ## build a relocatable tarball for other distributions in build/
	@tools/deps.sh package
	@$(MAKE) programs
	@tools/packaging/dist.sh $(BUILD)

install: ## install the programs built by `make` (DESTDIR=, PREFIX=/usr/local)
	@tools/packaging/install.sh $(BUILD) "$(DESTDIR)" "$(PREFIX)"

deps: ## install the Debian packages needed to build and test
	@tools/deps.sh test

clean: ## remove all build directories
	rm -rf build build-*

help: ## list these targets
	@sed -n 's/^\([a-z-]*\): ## /\1|/p' Makefile | \
	  while IFS='|' read -r name text; do printf '  make %-14s %s\n' "$$name" "$$text"; done

# --- steps of the above ---

configure:
	@if [ ! -f $(BUILD)/Makefile ] && [ ! -f $(BUILD)/build.ninja ]; then \
	  if command -v ninja >/dev/null; then export CMAKE_GENERATOR=Ninja; fi; \
	  cmake -S . -B $(BUILD) -DCMAKE_BUILD_TYPE=$(BUILD_TYPE) $(CMAKE_FLAGS); fi
	@if [ "$(WERROR)" = 1 ]; then tools/compile.sh --remove-warned $(BUILD); fi

clang:
	@tools/deps.sh fuzz

rabbitmq4:
	@tools/install_rabbitmq4.sh $(RABBITMQ4)

node-programs: configure
	@cmake --build $(BUILD) -j $(JOBS) --target node_programs

programs: configure
	@cmake --build $(BUILD) -j $(JOBS) --target programs

everything: configure
	@cmake --build $(BUILD) -j $(JOBS)
