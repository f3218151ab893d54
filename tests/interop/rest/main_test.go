// Package rest_test calls REST APIs as tools, through the built binary: APIs that openapi-backend
// validates, one behind oidc-provider, and Prometheus. It also sells an A2A agent behind
// oidc-provider, and restarts tools of each remote kind.
package rest_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
	"github.com/nexixai/agentos/tests/ports"
)

var (
	suite   = harness.Suite{Target: "make faults PART=interop/rest"}
	starter harness.Starter
)

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// bound is the timeout for anything that should happen immediately; it allows for a busy machine.
const bound = 90 * time.Second

const shopDocument = "../../../agent/tool/rest/openapi/testdata/shop.yaml"

// world is a deployment, as the administrator of its tenant uses it.
type world struct {
	*harness.Client
	t *testing.T
	d *harness.Deployment
}

func newWorld(t *testing.T, shape ...string) *world {
	d := harness.NewDeployment(t, suite.Binary(t))
	d.Shape = shape
	d.Up(t)
	// On an idle machine, the tests create runs faster than the demo's plan allows.
	d.Admin(t).Want(t, 200, "PUT", "/v1/admin/tenants/tnt_demo/quotas",
		harness.JSON(`{"quota_config":%s}`, must(json.Marshal(harness.UnlimitedQuotas()))))
	return &world{d.Client(d.Key(t, "tnt_demo", "tenant_admin")), t, d}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func freeAddress() string { return fmt.Sprint("127.0.0.1:", must(ports.Free(1))) }

func read(name string) string { return string(must(os.ReadFile(name))) }

// write writes a file to the commands' working directory.
func (w *world) write(name, text string) {
	w.t.Helper()
	if err := os.WriteFile(filepath.Join(w.d.Dir, name), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) contains(got string, wants ...string) {
	w.t.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) {
			w.t.Errorf("got %.3000s, want %s in it", got, want)
		}
	}
}

// cli runs a command, checks its exit code and output, and returns its standard output.
func (w *world) cli(code int, command string, wants ...string) string {
	w.t.Helper()
	out := w.d.CLI(w.t, strings.Fields(command)...)
	all := strings.Join(strings.Fields(out.Stdout+out.Stderr), " ")
	if out.Code != code || strings.Contains(all, "s3cret") {
		w.t.Fatalf("%s: got %+v, want exit code %d and no secret", command, out, code)
	}
	w.contains(all, wants...)
	return out.Stdout
}

func (w *world) await(what string, done func() bool) {
	w.t.Helper()
	if !harness.Poll(bound, 20*time.Millisecond, done) {
		w.t.Fatalf("got a timeout, want %s", what)
	}
}

// awaitEvent returns a run's first event of a type.
func (w *world) awaitEvent(runID, eventType string) string {
	stream := w.Follow(w.t, runID, "")
	defer stream.Close()
	for {
		if data := must(stream.Next(bound)).Data; strings.Contains(data, `"`+eventType+`"`) {
			return data
		}
	}
}

func (w *world) putAgent(toolIDs ...string) {
	w.Want(w.t, 201, "PUT", "/v1/agents/agt_a", harness.JSON(`{"agent":{"tool_ids":["%s"]}}`, strings.Join(toolIDs, `","`)))
}

// start creates a run that makes one call, given as "TOOL INPUT".
func (w *world) start(call string, members ...string) (runID string) {
	return w.Ask(w.t, "agt_a", "/call "+call, append(members, `"context":{"user_id":"ann"}`)...)
}

func (w *world) approve(runID string) string {
	w.t.Helper()
	w.await("an approval request", func() bool {
		return w.Want(w.t, 200, "GET", "/v1/calls?needs=approval&run_id="+runID, nil).At("calls.0") != nil
	})
	w.cli(0, "calls approve "+runID)
	return runID
}

// outcome waits for a run, and checks the status, output and error of its only call.
func (w *world) outcome(runID string, wants ...string) {
	w.t.Helper()
	var calls []string
	for _, e := range w.Journal(w.t, runID) {
		if e.Type == "agentos.tool.call.completed" {
			calls = append(calls, fmt.Sprint(e.Payload))
		}
	}
	if len(calls) != 1 {
		w.t.Fatalf("got the calls %v, want one", calls)
	}
	w.contains(calls[0], wants...)
}

// launch starts a program with a clean environment, and waits until it serves readyPath at address.
func (w *world) launch(address, readyPath string, argv ...string) {
	w.t.Helper()
	p := starter.Launch(w.t, w.d.Dir, nil, append([]string{"env", "-i", "PATH=" + os.Getenv("PATH")}, argv...))
	w.t.Cleanup(func() {
		if w.t.Failed() {
			w.t.Logf("%s:\n%s", argv[0], p.Output())
		}
	})
	c := harness.NewClient("http://"+address, "")
	w.await(argv[0]+" to be ready", func() bool {
		select {
		case <-p.Done():
			w.t.Fatalf("%s has exited:\n%s", argv[0], p.Output())
		default:
		}
		a, err := c.Try(w.t.Context(), "GET", readyPath, nil)
		return err == nil && a.Status == 200
	})
}

// serveAPI starts api.mjs, and returns its URL.
func (w *world) serveAPI(args ...string) string { return w.serve("api.mjs", args...) }

// serve starts a script whose first argument is its address, and returns its URL.
func (w *world) serve(script string, args ...string) string {
	w.write(script, read(script))
	if err := os.Symlink(must(filepath.Abs("../../js/node_modules")), filepath.Join(w.d.Dir, "node_modules")); err != nil {
		w.t.Fatal(err)
	}
	address := freeAddress()
	w.launch(address, "/ready", append([]string{"node", script, address}, args...)...)
	return "http://" + address
}
