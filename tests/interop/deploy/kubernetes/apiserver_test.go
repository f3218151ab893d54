package kubernetes_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// newControlPlane is deploytest.NewAPIServer with the controllers.
func newControlPlane(t *testing.T) deploytest.ControlPlane {
	t.Helper()
	k := deploytest.NewAPIServer(t, suite.Binary(t))
	k.Launch("kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0" +
		" --controllers statefulset,job,serviceaccount,garbagecollector,pvc-protection,disruption")
	k.Await("kubectl get serviceaccounts --output name", "serviceaccount/default")
	return k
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
	k.Run(`echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "test", "allowVolumeExpansion": true, "metadata": ` +
		`{"name": "test", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}' | kubectl apply --filename -`)
	k.Run("agentos up --mode prod --answers acme.yaml")
	k.Namespace("production")
	k.Run("kubectl apply -k deploy/kubernetes && kubectl apply -k deploy/kubernetes/init")
	k.AwaitNodes()
	k.Run(`kubectl patch pvc data-agentos-0 --subresource status --patch '{"status": {"phase": "Bound"}}'`)

	// An upgrade, with the options that the guide says to enable.
	k.Run(`cd deploy/kubernetes && sed -i 's/# \(- .*backups\)/\1/' kustomization.yaml restore/kustomization.yaml && ` +
		`sed -i 's/newTag: .*/newTag: next/' image/kustomization.yaml && sed -i 's/--federation-advertise=$/&acme.example:8421/' nodes.yaml`)

	_, guide, found := strings.Cut(string(deploytest.Must(os.ReadFile("../../../../docs/how-to/kubernetes.md"))), "\n## Everyday tasks\n")
	if !found {
		t.Fatal("the guide lacks the section that follows the installation")
	}
	needsKubelet := regexp.MustCompile(`^kubectl (attach|logs|wait job) `)
	for _, block := range strings.Split(guide, "```console\n")[1:] {
		block, _, _ = strings.Cut(block, "```")
		if strings.Contains(block, "kubernetes/restore") {
			k.Namespace("restored")
		}
		for line := range strings.Lines(block) {
			command := strings.Replace(strings.TrimPrefix(line, "$ "), " -it ", " ", 1)
			command = strings.Replace(command, "kubectl rollout status statefulset agentos", "true", 1) // no pod becomes ready
			if job, waits := strings.CutPrefix(command, "kubectl wait job "); waits {                   // its pod has to be admitted
				k.Await("kubectl get pods --output jsonpath={..phase} --selector job-name="+strings.Fields(job)[0], "Pending")
			}
			if !needsKubelet.MatchString(command) {
				k.Run(command)
			}
		}
		k.AwaitNodes()
	}
	k.Await("kubectl get pod agentos-0 --output 'jsonpath={..image} {..claimName}'", "agentos:next data-agentos-0 agentos-backups")
}
