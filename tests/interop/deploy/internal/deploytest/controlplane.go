package deploytest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// ControlPlane is etcd, an API server and its controllers. Without a kubelet, pods stay pending.
type ControlPlane struct {
	T   *testing.T
	Dir string // holds a copy of deploy, and the keys in acme

	starter *harness.Starter
}

const kubeconfig = `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: plane/keys/api.crt}}]
users: [{name: test, user: {token: test}}]
`

// NewAPIServer starts a control plane without controllers. It must be called inside harness.InNamespace.
func NewAPIServer(t *testing.T, binary string) ControlPlane {
	t.Helper()
	k := ControlPlane{T: t, Dir: t.TempDir(), starter: new(harness.Starter)}
	if err := os.CopyFS(filepath.Join(k.Dir, "deploy/kubernetes"), os.DirFS(inRepository("deploy/kubernetes"))); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"kubeconfig": kubeconfig,
		"tokens":     "test,admin,1,system:masters\n",
		"acme.yaml":  "organization: acme\nnodes: {agentos-0: a, agentos-1: b, agentos-2: c}\n",
		"plane.yaml": "organization: plane\nnodes: {stk_a: a}\n",
	} {
		if err := os.WriteFile(filepath.Join(k.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	k.Run("mkdir bin && ln -s '" + binary + "' bin/agentos")
	k.Run("agentos up --mode prod --answers plane.yaml") // for the API server's certificate
	k.Launch("etcd --data-dir etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 " +
		"--listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 --initial-cluster default=http://127.0.0.1:2380")
	k.Launch("kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address " + harness.OutsideAddress +
		" --tls-cert-file plane/keys/api.crt --tls-private-key-file plane/keys/api.pem --token-auth-file tokens" +
		" --service-account-issuer test --service-account-key-file plane/keys/api.crt --service-account-signing-key-file plane/keys/api.pem" +
		" --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP")
	k.Await("kubectl get --raw /readyz", "ok")
	return k
}

// Argv returns a shell command with a clean environment.
func (k ControlPlane) Argv(command string) []string {
	return []string{"env", "-i", "PATH=" + k.Dir + "/bin:" + os.Getenv("PATH"), "HOME=" + k.Dir, "KUBECONFIG=kubeconfig", "sh", "-c", command}
}

// Launch starts a program that runs until the test ends.
func (k ControlPlane) Launch(command string) {
	p := k.starter.Launch(k.T, k.Dir, nil, k.Argv("exec "+command))
	k.T.Cleanup(func() {
		if out := p.Output(); k.T.Failed() {
			k.T.Logf("%.20s: …%s", command, out[max(0, len(out)-1500):])
		}
	})
}

// Run runs a command that has to succeed without a warning of the API server.
func (k ControlPlane) Run(command string) {
	k.T.Helper()
	if out := harness.Command(k.T, 3*bound, k.Dir, nil, k.Argv(command)...); out.Code != 0 || strings.Contains(out.Stderr, "PodSecurity") {
		k.T.Fatalf("%s: exit code %d\n%s", command, out.Code, out.Stderr)
	}
}

// Await repeats a command until it prints the words in want.
func (k ControlPlane) Await(command, want string) {
	k.T.Helper()
	var out harness.Outcome
	if !harness.Poll(3*bound, 500*time.Millisecond, func() bool {
		out = harness.Command(k.T, bound, k.Dir, nil, k.Argv(command)...)
		return strings.Join(strings.Fields(out.Stdout), " ") == want
	}) {
		k.T.Fatalf("%s prints %q, want %q\n%s", command, out.Stdout, want, out.Stderr)
	}
}

// Namespace switches to a new namespace with the secret, which admits only restricted pods.
func (k ControlPlane) Namespace(name string) {
	k.T.Helper()
	k.Run(fmt.Sprintf("kubectl create namespace %s && kubectl config set-context --current --namespace %[1]s && kubectl label namespace %[1]s "+
		"pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted", name))
	k.Run("kubectl create secret generic agentos-keys --from-file acme/keys")
}

// AwaitNodes waits until the StatefulSet has created the pods and the claims of all nodes.
func (k ControlPlane) AwaitNodes() {
	k.T.Helper()
	k.Await("kubectl get pods,pvc --selector app.kubernetes.io/name=agentos --no-headers --output custom-columns=:metadata.name",
		"agentos-0 agentos-1 agentos-2 data-agentos-0 data-agentos-1 data-agentos-2")
}

// AddVolumes creates empty volumes. source has the members that say where they are, with %d for their number.
func (k ControlPlane) AddVolumes(count int, source string) {
	for i := range count {
		k.Run(fmt.Sprintf(`echo '{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "volume-%d"}, "spec": {
			"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"], %s}}' | kubectl apply --filename -`, i, fmt.Sprintf(source, i)))
	}
}

// EnableOneMachine is the guide's step for a trial on a single machine.
const EnableOneMachine = "sed -i 's/# - one-machine/- one-machine/' deploy/kubernetes/kustomization.yaml"
