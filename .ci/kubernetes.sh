#!/usr/bin/env bash
# Usage: kubernetes.sh IMAGE_ARCHIVE COMMAND...
#
# Starts a one-node Kubernetes in namespaces of its own, imports the image, and runs the command
# with KUBECONFIG set. The cluster ends with the command. Requires root and the programs that
# kubernetes-deps.sh installs.
#
# The node and its DNS server are at 10.244.0.1. There is no kube-proxy, so only headless Services
# work. Resource limits and network policies are not enforced.
set -euo pipefail

if [[ -z ${TOCSIN_KUBERNETES_DIR:-} ]]; then
	dir=$(mktemp -d -t tocsin-kubernetes.XXXXXX)
	cleanup() {
		local status=$? task
		# Control groups are not in a namespace, so runc's outlive the containers.
		for task in "$dir"/varlib/containerd/io.containerd.runtime.v2.task/k8s.io/*/; do
			[[ ! -d $task ]] || find /sys/fs/cgroup -depth -type d -name "$(basename "$task")" -exec rmdir {} \; || true
		done
		if [[ $status -eq 0 ]]; then
			rm -rf "$dir"
		else
			rm -rf "$dir/varlib"
			echo "kubernetes: the logs and volumes are in $dir" >&2
		fi
	}
	trap cleanup EXIT
	TOCSIN_KUBERNETES_DIR=$dir unshare --net --mount --pid --uts --ipc --fork --kill-child --mount-proc "$0" "$@"
	exit
fi

dir=$TOCSIN_KUBERNETES_DIR
archive=$1
shift
node=10.244.0.1
PATH=$PATH:/usr/sbin:/sbin
export KUBECONFIG=$dir/kubeconfig KUBECACHEDIR=$dir/cache
# This is process 1 of its namespace, which ignores signals that it does not handle.
trap 'exit 130' INT TERM

# start runs a daemon in the background.
start() { "$@" >"$dir/$1.log" 2>&1 & }

# await waits up to five minutes for a command to succeed.
await() {
	local what=$1 deadline=$((SECONDS + 300))
	shift
	until "$@" &>/dev/null; do
		if ((SECONDS > deadline)); then
			echo "kubernetes: timed out waiting for $what" >&2
			exit 1
		fi
		sleep 2
	done
}

# api gets a path from the API server. It is much cheaper than kubectl.
api() { curl --silent --fail --insecure --noproxy '*' --max-time 10 --header 'Authorization: Bearer admin' "https://$node:6443$1"; }

hostname node
ip link set lo up
ip link add cni0 address 02:00:00:00:00:01 type bridge
ip addr add $node/24 dev cni0
ip link set cni0 up

# Leave the machine as it is. The daemons get private directories, and the kubelet gets stand-ins
# for the kernel settings that it overwrites, which are not in any namespace.
mkdir "$dir/varlib" "$dir/varlog" "$dir/cni"
mount -t tmpfs tmpfs /run
mount --bind "$dir/varlog" /var/log
mount --bind "$dir/varlib" /var/lib
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
	kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
	name=${setting%=*}
	echo "${setting#*=}" >"/run/${name//\//_}"
	[[ ! -e /proc/sys/$name ]] || mount --bind "/run/${name//\//_}" "/proc/sys/$name"
done
mount --make-rshared /

openssl genrsa -out "$dir/sa.key" 2048 2>/dev/null
echo 'admin,admin,admin,system:masters' >"$dir/tokens.csv"
install -m 600 /dev/stdin "$KUBECONFIG" <<EOF
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
clusters: [{name: test, cluster: {server: "https://$node:6443", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: admin}}]
EOF
cat >"$dir/cni/10.conflist" <<EOF
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0",
  "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "rangeStart": "10.244.0.10", "gateway": "$node"}}]}
EOF
cat >"$dir/containerd.toml" <<EOF
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/sandbox:test"
  restrict_oom_score_adj = true
  disable_cgroup = true
  disable_apparmor = true
  disable_hugetlb_controller = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$dir/cni"
[plugins."io.containerd.internal.v1.opt"]
  path = "$dir/opt"
EOF
cat >"$dir/kubelet.yml" <<EOF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
clusterDNS: [$node]
clusterDomain: cluster.local
resolvConf: ""
featureGates: {KubeletInUserNamespace: true}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: 20000
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
evictionHard: {}
imageGCHighThresholdPercent: 100
volumePluginDir: $dir/volume-plugins
EOF

start etcd --data-dir /run/etcd --unsafe-no-fsync
start containerd --config "$dir/containerd.toml"
start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir="$dir/certs" --advertise-address=$node \
	--token-auth-file="$dir/tokens.csv" --service-account-issuer=https://$node:6443 \
	--service-account-key-file="$dir/sa.key" --service-account-signing-key-file="$dir/sa.key" \
	--service-cluster-ip-range=10.96.0.0/24 --kubelet-preferred-address-types=InternalIP --enable-priority-and-fairness=false

await containerd ctr version
ctr --namespace k8s.io images import "$archive" >/dev/null

# The sandbox image only has to keep a pod's namespaces alive.
mkdir "$dir/sandbox"
(
	cd "$dir/sandbox"
	install -D "$(command -v busybox)" root/busybox
	tar -C root -cf layer.tar .
	jq -n --arg arch "$(kubectl version --client -o json | jq -r '.clientVersion.platform | ltrimstr("linux/")')" \
		--arg layer "sha256:$(sha256sum <layer.tar | cut -c-64)" \
		'{os: "linux", architecture: $arch, config: {Entrypoint: ["/busybox", "sleep", "2000000"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' >config.json
	echo '[{"Config": "config.json", "RepoTags": ["localhost/sandbox:test"], "Layers": ["layer.tar"]}]' >manifest.json
	tar -cf - manifest.json config.json layer.tar | ctr --namespace k8s.io images import - >/dev/null
)

await kube-apiserver api /readyz
start kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 --flex-volume-plugin-dir="$dir/volume-plugins" \
	--root-ca-file="$dir/certs/apiserver.crt" --service-account-private-key-file="$dir/sa.key"
start kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
start kubelet --kubeconfig="$KUBECONFIG" --config="$dir/kubelet.yml" --node-ip=$node

# The cluster's DNS is dnsmasq, fed with the published addresses of headless Services.
touch /run/hosts
start dnsmasq --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --addn-hosts=/run/hosts \
	--listen-address=$node --bind-interfaces
dnsmasq=$!
while sleep 1; do
	api /apis/discovery.k8s.io/v1/endpointslices | jq -r '.items[] | .metadata as $m | .endpoints[]? | select(.conditions.ready and .hostname)
		| "\(.addresses[0]) \(.hostname).\($m.labels["kubernetes.io/service-name"]).\($m.namespace).svc.cluster.local"' >/run/hosts.new || continue
	cmp -s /run/hosts.new /run/hosts || { cp /run/hosts.new /run/hosts && kill -HUP $dnsmasq; }
done 2>"$dir/dns.log" &

for i in {1..10}; do
	mkdir "$dir/volume$i"
	cat <<EOF
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume$i}
spec:
  capacity: {storage: 5Gi}
  accessModes: [ReadWriteOnce]
  local: {path: "$dir/volume$i"}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
EOF
done | kubectl create -f - >/dev/null
await "the node" kubectl wait --for=condition=Ready node/node
echo "kubernetes: the node is ready after $SECONDS s"

"$@"
