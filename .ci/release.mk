# Packages, images and release archives.
.PHONY: packages image release release-go

# The architectures of make image, and the platforms of make release. The first build for another
# platform compiles all dependencies again, which takes minutes.
IMAGE_ARCHS       ?= amd64 arm64
RELEASE_PLATFORMS ?= linux-amd64 linux-arm64 darwin-amd64 darwin-arm64 windows-amd64

# Files that people deploy are built with a patched Go, which the go command downloads. go.mod names an
# older one, so that make run and make test need no download. RELEASE_GO=local uses the installed Go.
RELEASE_GO ?= go1.26.12
packages image release vulncheck: export GOTOOLCHAIN = $(RELEASE_GO)

PACK := SOURCE_DATE_EPOCH=$$(git log -1 --format=%ct 2>/dev/null || echo 0) go run -ldflags '$(LDFLAGS)' ./cmd/pack

PACKAGE_DIR := bin

packages: bin/dist/linux-$(shell go env GOARCH)/tocsin ## Build bin/tocsin_*.deb and bin/tocsin-*.rpm for this architecture
	@mkdir -p $(PACKAGE_DIR)
	$(PACK) packages -version $(VERSION) -out $(PACKAGE_DIR) $<

image: $(IMAGE_ARCHS:%=bin/dist/linux-%/tocsin) ## Build bin/tocsin-image.tar, an OCI archive for IMAGE_ARCHS (amd64 arm64)
	$(PACK) image -version $(VERSION) -out bin/tocsin-image.tar $^

release: $(RELEASE_PLATFORMS:%=bin/dist/%/tocsin) ## Build archives, packages, SBOMs and checksums for RELEASE_PLATFORMS, into bin/release
	rm -rf bin/release
	$(PACK) release -version $(VERSION) -out bin/release $^

# A published binary depends only on the commit, and not on the branch or the tags of the checkout.
bin/dist/%/tocsin: release-go
	GOOS=$(word 1,$(subst -, ,$*)) GOARCH=$(word 2,$(subst -, ,$*)) GOAMD64=v1 GOARM64=v8.0 \
	go build -buildvcs=false -ldflags '$(patsubst $(INFO).Branch=%,$(INFO).Branch=HEAD,$(LDFLAGS))' -o $@ ./cmd/tocsin

release-go:
	@go version || { printf '%s\n' 'cannot download $(RELEASE_GO), which has the security fixes' \
		'Hint: add RELEASE_GO=local to use the installed Go. Deploy the result only if that Go is the newest patch release.' >&2; exit 1; }
