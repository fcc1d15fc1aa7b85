# corebox: `make run` boots a node, `make test` tests everything. `make help` lists the rest.

VERSION := $(shell cat VERSION)
# netgo, osusergo: no glibc resolver in a static binary. seccomp: container filters.
# urfave_cli_no_docs: leaves out a man page generator that costs 0.3 ms at every start.
TAGS    := netgo,osusergo,seccomp,urfave_cli_no_docs
LDFLAGS := -w -buildid= -linkmode external -extldflags '-static -Wl,--build-id=none' \
           -X github.com/corebox-os/corebox/pkg/version.Version=$(VERSION)
export GOFLAGS := -trimpath -buildvcs=false -tags=$(TAGS)
export CGO_ENABLED := 1
export PATH := $(CURDIR)/build/go/bin:$(PATH)# where scripts/install-needs puts a Go that the machine lacks

.DEFAULT_GOAL := help
.PHONY: help run test bench soak compat-box compat-box-peer compat-kv bench-box bench-kv build image disk lock

help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## /  make \1\t/p' Makefile | expand -t 24

run: disk ## boot a node in QEMU, with its console on this terminal
	@go run ./scripts/run

test: ## test everything, the image in virtual machines included
	@scripts/test

bench: disk ## measure the start of a small tool, the images, and an idle node
	@go build -ldflags "-s $(LDFLAGS)" -o build/empty ./scripts/bench/empty
	@go run ./scripts/bench
	@go test -count=1 -v -run '^TestNode$$/^idle$$' ./rootfs

soak: disk ## what takes too long for every change: 20 power cuts during first boots, 10 minutes of faults in the store
	go run ./scripts/kv/faults -for 10m
	go test -v -timeout 2h -parallel 2 -run '^TestPowerCuts$$' ./rootfs

compat-box: build ## run the tests that others have for container engines against boxd
	@scripts/box/peers/build
	@scripts/box/peers/kubelet/build
	@scripts/box/peers/moby/build
	go test -count=1 -timeout 45m ./scripts/box/same -run '^Test(Kubelet|Kubernetes|Runtime|Moby)$$' -all

compat-box-peer: compat-box ## then the same against dockerd and containerd, for the marks in docs/compat-*.txt
	go test -count=1 -timeout 90m ./scripts/box/same -run '^Test(Kubernetes|Moby)$$' -all -peer

compat-kv: build ## run etcd's own end-to-end tests against kvd
	@scripts/kv/peers/build
	go test ./scripts/kv/same
	go run ./scripts/kv/compat

bench-box: build ## measure containers beside docker, podman, and the runtimes runc and crun; run=pull for a part of it
	@scripts/box/peers/build
	@scripts/box/peers/runc/build
	go test -timeout 30m -run '^$$' -bench . -benchtime 1x ./scripts/box/same -focus '$(run)'

bench-kv: build ## measure kvd beside the real etcd; run='put.*1 member' for a part of it
	@scripts/kv/peers/build
	go run ./scripts/kv/bench -run '$(or $(run),.)'

OUT := build
build: ## build/corebox, the static binary, and build/init, what the initramfs needs of it
	@scripts/install-needs
	go build -ldflags "$(LDFLAGS)" -o $(OUT)/corebox .
	go run ./scripts/initorder $(OUT)/corebox
	strip $(OUT)/corebox
	go build -ldflags "-s $(LDFLAGS)" -tags $(TAGS),initramfs -o $(OUT)/init .

# A development image logs in on the console by itself; DEV= makes one that asks.
DEV := -dev
image: build ## build/corebox.raw, .qcow2, .vdi and .ova
	go run ./scripts/image $(DEV)

disk: build ## build/corebox.raw alone, which takes seconds
	go run ./scripts/image $(DEV) -formats raw

lock: ## pin the current Debian packages for the image in rootfs/packages.lock
	@scripts/install-needs
	go run ./scripts/image lock
