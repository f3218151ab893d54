package deploy_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// controlPlane is etcd, an API server and its controllers. Without a kubelet, pods stay pending.
type controlPlane struct {
	t   *testing.T
	dir string // holds a copy of deploy, and the keys in acme
}

const kubeconfig = `
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: test}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: plane/keys/api.crt}}]
users: [{name: test, user: {token: test}}]
`

// newAPIServer starts a control plane without controllers. It must be called inside harness.InNamespace.
func newAPIServer(t *testing.T) controlPlane {
	t.Helper()
	k := controlPlane{t, t.TempDir()}
	if err := os.CopyFS(filepath.Join(k.dir, "deploy/kubernetes"), os.DirFS(files+"kubernetes")); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"kubeconfig": kubeconfig,
		"tokens":     "test,admin,1,system:masters\n",
		"acme.yaml":  "organization: acme\nnodes: {agentos-0: a, agentos-1: b, agentos-2: c}\n",
		"plane.yaml": "organization: plane\nnodes: {stk_a: a}\n",
	} {
		if err := os.WriteFile(filepath.Join(k.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	k.run("mkdir bin && ln -s '" + suite.Binary(t) + "' bin/agentos")
	k.run("agentos up --mode prod --answers plane.yaml") // for the API server's certificate
	k.launch("etcd --data-dir etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379 " +
		"--listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 --initial-cluster default=http://127.0.0.1:2380")
	k.launch("kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address " + harness.OutsideAddress +
		" --tls-cert-file plane/keys/api.crt --tls-private-key-file plane/keys/api.pem --token-auth-file tokens" +
		" --service-account-issuer test --service-account-key-file plane/keys/api.crt --service-account-signing-key-file plane/keys/api.pem" +
		" --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP")
	k.await("kubectl get --raw /readyz", "ok")
	return k
}

// newControlPlane is newAPIServer with the controllers.
func newControlPlane(t *testing.T) controlPlane {
	t.Helper()
	k := newAPIServer(t)
	k.launch("kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0" +
		" --controllers statefulset,job,serviceaccount,garbagecollector,pvc-protection,disruption")
	k.await("kubectl get serviceaccounts --output name", "serviceaccount/default")
	return k
}

// argv returns a shell command with a clean environment.
func (k controlPlane) argv(command string) []string {
	return []string{"env", "-i", "PATH=" + k.dir + "/bin:" + os.Getenv("PATH"), "HOME=" + k.dir, "KUBECONFIG=kubeconfig", "sh", "-c", command}
}

func (k controlPlane) launch(command string) {
	p := starter.Launch(k.t, k.dir, nil, k.argv("exec "+command))
	k.t.Cleanup(func() {
		if out := p.Output(); k.t.Failed() {
			k.t.Logf("%.20s: …%s", command, out[max(0, len(out)-1500):])
		}
	})
}

// run runs a command that has to succeed without a warning of the API server.
func (k controlPlane) run(command string) {
	k.t.Helper()
	if out := harness.Command(k.t, 3*bound, k.dir, nil, k.argv(command)...); out.Code != 0 || strings.Contains(out.Stderr, "PodSecurity") {
		k.t.Fatalf("%s: exit code %d\n%s", command, out.Code, out.Stderr)
	}
}

// await repeats a command until it prints the words in want.
func (k controlPlane) await(command, want string) {
	k.t.Helper()
	var out harness.Outcome
	if !harness.Poll(3*bound, 500*time.Millisecond, func() bool {
		out = harness.Command(k.t, bound, k.dir, nil, k.argv(command)...)
		return strings.Join(strings.Fields(out.Stdout), " ") == want
	}) {
		k.t.Fatalf("%s prints %q, want %q\n%s", command, out.Stdout, want, out.Stderr)
	}
}

// namespace switches to a new namespace with the secret, which admits only restricted pods.
func (k controlPlane) namespace(name string) {
	k.t.Helper()
	k.run(fmt.Sprintf("kubectl create namespace %s && kubectl config set-context --current --namespace %[1]s && kubectl label namespace %[1]s "+
		"pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted", name))
	k.run("kubectl create secret generic agentos-keys --from-file acme/keys")
}

// awaitNodes waits until the StatefulSet has created the pods and the claims of all nodes.
func (k controlPlane) awaitNodes() {
	k.t.Helper()
	k.await("kubectl get pods,pvc --selector app.kubernetes.io/name=agentos --no-headers --output custom-columns=:metadata.name",
		"agentos-0 agentos-1 agentos-2 data-agentos-0 data-agentos-1 data-agentos-2")
}

// TestKubernetes_APIServer applies all manifests to a real API server with its controllers, and runs the
// commands of docs/how-to/kubernetes.md there. A schema can't show what that refuses: immutable fields, pods
// that aren't restricted enough, and mistakes in a kustomization. Only the long form runs it.
//
// Requirements: N7, O8.
func TestKubernetes_APIServer(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "etcd", "kube-apiserver", "kube-controller-manager", "kubectl")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	k := newControlPlane(t)
	k.run(`echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "test", "allowVolumeExpansion": true, "metadata": ` +
		`{"name": "test", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}' | kubectl apply --filename -`)
	k.run("agentos up --mode prod --answers acme.yaml")
	k.namespace("production")
	k.run("kubectl apply -k deploy/kubernetes && kubectl apply -k deploy/kubernetes/init")
	k.awaitNodes()
	k.run(`kubectl patch pvc data-agentos-0 --subresource status --patch '{"status": {"phase": "Bound"}}'`)

	// An upgrade, with the options that the guide says to enable.
	k.run(`cd deploy/kubernetes && sed -i 's/# \(- .*backups\)/\1/' kustomization.yaml restore/kustomization.yaml && ` +
		`sed -i 's/newTag: .*/newTag: next/' image/kustomization.yaml && sed -i 's/--federation-advertise=$/&acme.example:8421/' nodes.yaml`)

	_, guide, found := strings.Cut(string(must(os.ReadFile("../../../docs/how-to/kubernetes.md"))), "\n## Everyday tasks\n")
	if !found {
		t.Fatal("the guide lacks the section that follows the installation")
	}
	needsKubelet := regexp.MustCompile(`^kubectl (attach|logs|wait job) `)
	for _, block := range strings.Split(guide, "```console\n")[1:] {
		block, _, _ = strings.Cut(block, "```")
		if strings.Contains(block, "kubernetes/restore") {
			k.namespace("restored")
		}
		for line := range strings.Lines(block) {
			command := strings.Replace(strings.TrimPrefix(line, "$ "), " -it ", " ", 1)
			command = strings.Replace(command, "kubectl rollout status statefulset agentos", "true", 1) // no pod becomes ready
			if job, waits := strings.CutPrefix(command, "kubectl wait job "); waits {                   // its pod has to be admitted
				k.await("kubectl get pods --output jsonpath={..phase} --selector job-name="+strings.Fields(job)[0], "Pending")
			}
			if !needsKubelet.MatchString(command) {
				k.run(command)
			}
		}
		k.awaitNodes()
	}
	k.await("kubectl get pod agentos-0 --output 'jsonpath={..image} {..claimName}'", "agentos:next data-agentos-0 agentos-backups")
}
