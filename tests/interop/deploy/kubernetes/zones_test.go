package kubernetes_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

// TestKubernetes_Zones lets the scheduler place the pods on six equal nodes in three zones, several times.
//
// Requirements: N7.
func TestKubernetes_Zones(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}

	const trials = 8
	k := newScheduler(t, 3*trials, "a1", "a2", "b1", "b2", "c1", "c2")
	for trial := range trials {
		k.Run(fmt.Sprintf("kubectl create namespace trial-%d && kubectl config set-context --current --namespace trial-%[1]d", trial))
		k.Run("kubectl apply -k deploy/kubernetes")
		k.Await(listMachines+" | cut -c1", "a b c")
	}
}

// TestKubernetes_Machines leaves the third pod pending on two machines, unless the guide's step for a trial was taken.
//
// Requirements: N7.
func TestKubernetes_Machines(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}

	k := newScheduler(t, 6, "a1", "a2")
	k.Run("kubectl apply -k deploy/kubernetes")
	k.Await(`kubectl get pods --output 'jsonpath={..conditions[*].message}' | grep -o '2 node(s) didn.t match pod anti-affinity'`,
		"2 node(s) didn't match pod anti-affinity")
	k.Await(listMachines+" | grep -v none", "a1 a2")

	k.Run("kubectl cordon a2 && kubectl create namespace trial && kubectl config set-context --current --namespace trial")
	k.Run(deploytest.EnableOneMachine)
	k.Run("kubectl apply -k deploy/kubernetes")
	k.Await(listMachines, "a1 a1 a1")
}

// listMachines prints the machine of each pod.
const listMachines = "kubectl get pods --no-headers --output custom-columns=:spec.nodeName | sort"

// newScheduler starts a control plane with volumes and equal machines, whose names begin with their zone.
func newScheduler(t *testing.T, volumes int, machines ...string) deploytest.ControlPlane {
	k := deploytest.NewAPIServer(t, suite.Binary(t))
	k.Launch("kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0" +
		" --controllers statefulset,serviceaccount,persistentvolume-binder")
	k.Launch("kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0")
	k.AddVolumes(volumes, `"hostPath": {"path": "/volumes/%d"}`)

	for _, name := range machines {
		k.Run(fmt.Sprintf(`echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "%s",
			"labels": {"kubernetes.io/hostname": "%[1]s", "topology.kubernetes.io/zone": "%.1[1]s"}},
			"status": {"allocatable": {"cpu": "256", "memory": "1Ti", "pods": "100"}}}' | kubectl create --filename -`, name))
		k.Run("kubectl taint node " + name + " node.kubernetes.io/not-ready-")
	}
	return k
}
