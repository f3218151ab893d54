#!/bin/sh
# The init of a Kubernetes node: containerd and a kubelet, whose API server and DNS are at 10.99.0.254.
set -e
export PATH=/opt/kube/bin:/usr/sbin:/usr/bin
hostname "$(cat /etc/hostname)"
ip route add default via 10.99.0.254
ln -s null /dev/kmsg

mount -t tmpfs none /sys/fs/cgroup
for controllers in $(cut -d: -f2 /proc/self/cgroup); do
  mkdir "/sys/fs/cgroup/${controllers#name=}"
  mount -t cgroup -o "$controllers" none "/sys/fs/cgroup/${controllers#name=}"
done

# The kubelet sets these global values unless it reads them there already.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

mkdir -p /etc/cni/net.d
cat >/etc/cni/net.d/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.100.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}}]}
END

cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "localhost/pause:1"
  restrict_oom_score_adj = true
  disable_apparmor = true
  cni.bin_dir = "/usr/lib/cni"
END
containerd --log-level warn &
until ctr version >/dev/null 2>&1; do sleep 1; done

cd "$(mktemp -d)"
tar --create --file layer.tar --directory /usr/bin busybox
cat >config.json <<END
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {"Entrypoint": ["/busybox", "sleep", "86400"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -c1-64)"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}]' >manifest.json
tar --create config.json manifest.json layer.tar | ctr --namespace k8s.io images import -

cat >kubeconfig <<END
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://10.99.0.254:6443", insecure-skip-tls-verify: true}}]
users: [{name: test, user: {token: test}}]
END

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
resolvConf: ""
clusterDNS: [10.99.0.254]
clusterDomain: cluster.local
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
END
kubelet --config kubelet.yaml --kubeconfig kubeconfig --node-ip 10.99.0.1 &
wait
