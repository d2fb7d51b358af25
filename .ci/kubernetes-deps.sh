#!/usr/bin/env bash
# Usage: kubernetes-deps.sh DIR
#
# Installs the programs that kubernetes.sh and the Kubernetes tests need, unless they are on PATH.
# Debian has no Kubernetes, so that comes from conda-forge and goes to DIR/bin.
set -euo pipefail

prefix=$(realpath -m "$1")
PATH=$PATH:/usr/sbin:/sbin:$prefix/bin

fail() {
	printf 'setup: %s\nHint: %s\n' "$1" "$2" >&2
	exit 1
}

# missing reads lines with a package and a program that it provides, and prints the packages to
# install.
missing() {
	while read -r package program; do
		command -v "$program" >/dev/null || echo "$package"
	done | sort -u
}

[[ $EUID -eq 0 ]] || fail "the Kubernetes tests create namespaces and mounts" "run them as root"

mapfile -t debian < <(missing <<-EOF
	containerd containerd
	runc runc
	containernetworking-plugins /usr/lib/cni/bridge
	dnsmasq-base dnsmasq
	busybox-static busybox
	iproute2 ip
	curl curl
	jq jq
	openssl openssl
EOF
)
# The pods' sandbox image has no libraries, so a dynamically linked busybox does not count.
if busybox=$(command -v busybox) && ldd "$busybox" &>/dev/null; then
	debian+=(busybox-static)
fi
mapfile -t conda < <(missing <<-EOF
	kubernetes-server=1.34 kube-apiserver
	kubernetes-server=1.34 kube-controller-manager
	kubernetes-server=1.34 kube-scheduler
	kubernetes-node=1.34 kubelet
	kubernetes-client=1.34 kubectl
	kubernetes-helm helm
	etcd etcd
EOF
)

if [[ ${#conda[@]} -gt 0 ]]; then
	command -v micromamba >/dev/null ||
		fail "cannot install ${conda[*]}: micromamba is not on PATH" "install micromamba, or put the programs of these packages on PATH"
	echo "setup: installing ${conda[*]} in $prefix"
	action=create
	[[ ! -d $prefix/conda-meta ]] || action=install
	micromamba "$action" --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "${conda[@]}"
fi
if [[ ${#debian[@]} -gt 0 ]]; then
	"$(dirname "${BASH_SOURCE[0]}")/apt-install.sh" "${debian[@]}"
fi
