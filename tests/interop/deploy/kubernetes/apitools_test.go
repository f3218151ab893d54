package kubernetes_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/interop/deploy/internal/deploytest"
)

const deployment = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":%q},"spec":{"replicas":1,` +
	`"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},"spec":{"containers":[` +
	`{"name":"web","image":"web:1","ports":[{"containerPort":80}],"resources":{"limits":{"cpu":"500m"}}}]}}}}`

// TestKubernetes_ImportedAPI has an agent create and patch a Deployment at a real API server, with tools
// from each of that server's OpenAPI documents. Their schema of a Deployment is too large for a tool,
// and they list several media types for a patch.
func TestKubernetes_ImportedAPI(t *testing.T) {
	form.RequireLong(t)
	t.Parallel()
	harness.Needs(t, "etcd", "kube-apiserver", "kubectl")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}

	k := deploytest.NewAPIServer(t, suite.Binary(t))
	k.Run("kubectl create namespace shop && echo 'Authorization: Bearer test' > headers")
	d := harness.Up(t, suite.Binary(t), "SSL_CERT_FILE="+filepath.Join(k.Dir, "plane/keys/api.crt"))
	c := d.Client(d.Key(t, "tnt_demo", "tenant_admin"))

	for name, path := range map[string]string{"v2": "/openapi/v2", "v3": "/openapi/v3/apis/apps/v1"} {
		k.Run("kubectl get --raw " + path + " > api.json")
		out := d.CLI(t, "tools", "add", name, "--openapi", filepath.Join(k.Dir, "api.json"), "--url", "https://127.0.0.1:6443",
			"--header-file", filepath.Join(k.Dir, "headers"), "--no-approval",
			"--operation", "createAppsV1NamespacedDeployment", "--operation", "patchAppsV1NamespacedDeployment")
		if out.Code != 0 {
			t.Fatalf("%s: got %+v, want a tool", path, out)
		}
		t.Log(path, out.Stderr)

		c.Want(t, 201, "PUT", "/v1/agents/agt_"+name, harness.JSON(`{"agent":{"tool_ids":["tool.%s"]}}`, name))
		call := func(verb, arguments, want string) {
			t.Helper()
			text := fmt.Sprintf(`/call tool.%s.%sAppsV1NamespacedDeployment {"namespace":"shop",%s}`, name, verb, arguments)
			if got := fmt.Sprint(c.Journal(t, c.Ask(t, "agt_"+name, text))); !strings.Contains(got, want) {
				t.Fatalf("%s: got %s, want %s", text, got, want)
			}
		}
		get := "kubectl get deployment " + name + " --namespace shop --output 'jsonpath={.spec.replicas} {..image}'"

		call("create", `"body":`+fmt.Sprintf(deployment, name), "generation:1")
		k.Await(get, "1 web:1")

		call("patch", `"name":"`+name+`","body":{"spec":{"replicas":3}}`, "generation:2")
		k.Await(get, "3 web:1")
	}
}
