package kubelet_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// corefile serves DNS at the address where a host of harness.NewNetwork reaches the test's own processes.
const corefile = `. {
bind 10.99.0.254
kubernetes cluster.local {
kubeconfig kubeconfig test
ttl 30
}
cache 30
}`

const (
	awaitRollout = "kubectl rollout status statefulset agentos"
	// asAdmin lets the following commands call the pod whose admin API is forwarded.
	asAdmin = "export AGENTOS_API_URL=https://127.0.0.1:8424 AGENTOS_CA_FILE=acme/keys/api.crt AGENTOS_KEY_FILE=admin.key; "
)

// liveCluster is a control plane with one real node.
type liveCluster struct {
	deploytest.ControlPlane
	node *deploytest.Machine
}

// TestKubelet_Guide follows docs/how-to/kubernetes.md under a kubelet. It installs the latest release,
// upgrades it, changes keys while one pod is down, loses every pod, and restores in a new namespace.
//
// Requirements: N7, O8.
func TestKubelet_Guide(t *testing.T) {
	form.RequireLong(t)
	harness.NeedsRoot(t)
	harness.Needs(t, "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kubectl", "coredns", "curl")
	if deploytest.OwnCgroups()["memory"] == "" {
		t.Skip("the test's node needs the controllers of cgroup version 1")
	}

	if !harness.InsideNamespace() { // these need the network
		deploytest.DebianTree(t)
		deploytest.BuildPackages(t, suite.Binary(t), harness.LatestRelease, "image")
	}
	if !harness.InNamespace(t, suite.Binary(t), 40*time.Minute) {
		return
	}

	k := newLiveCluster(t)
	k.install()
	k.admin("agentos tenants create tnt_main")

	k.useImage(deploytest.CurrentVersion)
	k.Run("kubectl apply -k deploy/kubernetes")
	k.patiently(awaitRollout)
	k.Await("kubectl get pods --selector app.kubernetes.io/name=agentos --output 'jsonpath={..spec..image}'",
		strings.TrimSpace(strings.Repeat("agentos:"+deploytest.CurrentVersion+" ", 3)))

	k.changeKeys()
	k.admin("agentos backup --out acme.backup")

	k.Run("kubectl delete statefulset agentos --cascade=foreground")
	k.Namespace("restored")
	k.follow(deploytest.Section(t, "kubernetes.md", "Recover or restore\n.*?To .restore a backup", "console"))
	k.patiently(awaitRollout)
	k.admin("agentos tenants get tnt_main")
}

// newLiveCluster starts a control plane, DNS, and a node with volumes and the images.
func newLiveCluster(t *testing.T) liveCluster {
	host := harness.NewNetwork(t, 1).Hosts[0]
	k := liveCluster{ControlPlane: deploytest.NewAPIServer(t, suite.Binary(t))}
	k.Run("ip route add 10.100.0.0/24 via " + host.Addr)
	k.Launch("kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0")
	k.Launch("kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0")

	k.Run("echo '" + corefile + "' >Corefile")
	k.Launch("coredns")

	k.node = bootNode(t, host)
	for _, version := range []string{deploytest.ReleasedVersion, deploytest.CurrentVersion} {
		k.node.Receive(os.Getenv(deploytest.EnvPackages)+"/agentos-"+version+"-linux-"+runtime.GOARCH+".image.tar", "image.tar")
		k.node.Run("sudo ctr --namespace k8s.io images import image.tar")
	}

	k.node.Run("cd /volumes; sudo mkdir 0 1 2 3 4 5")
	k.AddVolumes(6, `"local": {"path": "/volumes/%d"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [
		{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}]}]}}`)
	k.Await("kubectl get serviceaccounts --output name", "serviceaccount/default")
	k.Await(`kubectl get nodes --output 'jsonpath={..conditions[?(@.type=="Ready")].status}'`, "True")

	t.Cleanup(func() {
		if t.Failed() {
			const describe = "kubectl get pods,pvc -A; kubectl get events | tail -n 15; kubectl logs agentos-0 --tail 5"
			t.Log(harness.Command(t, bound, k.Dir, nil, k.Argv(describe)...).Stdout)
		}
	})
	return k
}

// bootNode starts kubelet.sh in control groups below those of this process.
func bootNode(t *testing.T, host *harness.Host) *deploytest.Machine {
	var groups []string
	for controllers, own := range deploytest.OwnCgroups() {
		if controllers == "" {
			continue
		}

		parent := filepath.Join("/sys/fs/cgroup", strings.TrimPrefix(controllers, "name="), own)
		group := deploytest.NewCgroup(t, parent)
		groups = append(groups, group)

		if controllers == "cpuset" { // a new set has no processors
			for _, name := range []string{"cpuset.cpus", "cpuset.mems"} {
				if err := os.WriteFile(filepath.Join(group, name), deploytest.Must(os.ReadFile(filepath.Join(parent, name))), 0); err != nil {
					t.Fatal(err)
				}
			}
		}
	}

	prefix := filepath.Dir(filepath.Dir(deploytest.Must(filepath.EvalSymlinks(deploytest.Must(exec.LookPath("kubelet"))))))
	m := deploytest.LaunchMachine(t, host, "node", []string{"HOSTS=127.0.0.1 localhost node", "KUBE=" + prefix}, groups)
	m.AwaitInit("kubelet.sh", "pgrep --exact kubelet")
	return m
}

// patiently runs commands that may wait for all pods, and returns their output.
func (k liveCluster) patiently(commands string) string {
	k.T.Helper()
	out := harness.Command(k.T, 8*time.Minute, k.Dir, nil, k.Argv("set -e\n"+commands)...)
	if out.Code != 0 {
		k.T.Fatalf("%s\ngot the exit code %d, want 0\n%s%s", commands, out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout
}

// follow runs the commands of a block in a row.
func (k liveCluster) follow(block string) string {
	k.T.Helper()
	return k.patiently(strings.ReplaceAll(block, "$ ", ""))
}

func (k liveCluster) useImage(version string) {
	k.Run("sed -i 's/newTag: .*/newTag: " + version + "/' deploy/kubernetes/image/kustomization.yaml")
}

// admin runs a command with the administrator's key, through the guide's port forwarding.
func (k liveCluster) admin(command string) {
	k.T.Helper()
	k.patiently(`kubectl port-forward agentos-0 8424 >forwarding 2>&1 & trap "kill $!" EXIT
		until grep -q Forwarding forwarding; do sleep 1; done; rm forwarding; ` + asAdmin + command)
}

// install follows the guide from the cluster file on, and calls the service by its name from outside its namespace.
func (k liveCluster) install() {
	_, rest, _ := strings.Cut(deploytest.Section(k.T, "kubernetes.md", "Install", "console"), "$ cat acme.yaml\n")
	clusterFile, commands, _ := strings.Cut(rest, "$ ")

	k.useImage(deploytest.ReleasedVersion)
	k.Run(deploytest.EnableOneMachine)
	k.Run("cat >acme.yaml <<END\n" + clusterFile + "END")
	k.Run("echo " + regexp.MustCompile(`aos_\S+`).FindString(k.follow(commands)) + " >admin.key")

	k.Run("curl --fail --cacert acme/keys/api.crt https://agentos.default.svc:8420/readyz " +
		"--resolve agentos.default.svc:8420:$(kubectl get pod agentos-0 --output 'jsonpath={.status.podIP}')")
}

// changeKeys follows the guide while agentos-0 can't start. That must stop no other pod, and must
// restart all of them once agentos-0 is repaired.
func (k liveCluster) changeKeys() {
	const others = "kubectl get pods agentos-1 agentos-2 --output 'jsonpath={..metadata.uid} {..deletionTimestamp}'"
	before := k.patiently(others)

	volume := k.patiently("kubectl get pvc data-agentos-0 --output 'jsonpath={.spec.volumeName}'")
	data := "/volumes/" + strings.TrimPrefix(volume, "volume-") + "/node"
	k.node.Run("sudo chmod 0 " + data)
	k.Run("kubectl delete pod agentos-0")
	k.Await("kubectl get statefulset agentos --output 'jsonpath={.status.readyReplicas}'", "2")

	commands := strings.ReplaceAll(deploytest.Section(k.T, "kubernetes.md", "Change keys", "console"), "$ ", "")
	changing := starter.Launch(k.T, k.Dir, nil, k.Argv("set -e\n"+commands))
	k.Await("kubectl get pod agentos-0 --output 'jsonpath={..restartCount}'", "2")
	if got := k.patiently(others); got != before {
		k.T.Fatalf("got the other pods %s, want %s", got, before)
	}

	k.node.Run("sudo chmod 700 " + data)
	k.Run("kubectl delete pod agentos-0")
	if code := changing.Wait(k.T, 5*time.Minute); code != 0 {
		k.T.Fatalf("got the exit code %d, want 0\n%s", code, changing.Output())
	}

	k.patiently(awaitRollout)
	if got := k.patiently(others); got == before {
		k.T.Errorf("got the same pods %s, want them restarted", got)
	}
}
