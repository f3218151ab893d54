package clients_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// pythonSDKs pins the client libraries.
const pythonSDKs = "python/requirements.txt"

// TestPython runs Python's client libraries, unmodified, and the programs of docs/how-to/python.md.
// They run in a network namespace that has nothing but loopback.
//
// Requirements: B1, Q2.
func TestPython(t *testing.T) {
	t.Parallel()
	harness.Python(t, pythonSDKs) // installs them while there is a network
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	tn := suite.Tenant(t, nil)
	var models []string
	for _, kind := range []string{"openai", "anthropic", "deepseek"} {
		s := vendors.Start(t, kind)
		tn.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+kind,
			harness.JSON(`{"backend":{"kind":%q,"url":%q,"key":%q},"tenants":[%q]}`, kind, s.URL, s.Key, tn.ID))
		models = append(models, kind+"/"+s.Model)
	}
	tn.Want(t, 201, "PUT", "/v1/agents/agt_slow", `{"agent":{"model_ref":"`+echo+`","a2a":"tenant","tool_ids":["tool.echo"]}}`)
	for _, c := range []struct{ file, class string }{
		{"sdks.py", "ToolLoops"},
		{"sdks.py", "FailedStream"},
		{"waits.py", "MCP"},
		{"waits.py", "QuietStreams"},
		{"graph.py", "LangGraph"},
	} {
		t.Run(c.class, func(t *testing.T) {
			t.Parallel()
			program, err := os.ReadFile(filepath.Join("python", c.file))
			if err != nil {
				t.Fatal(err)
			}
			cmd := python(t.Context(), t, string(program), tn.Client)
			cmd.Args = append(cmd.Args, c.class)
			cmd.Env = append(cmd.Env, "AGENTOS_MODELS="+strings.Join(models, ","), "AGENTOS_AGENT=agt_slow")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
	t.Run("guide", func(t *testing.T) {
		t.Parallel()
		runPythonGuide(t)
	})
}

// python returns the command that runs a program with a clean environment and the client's key.
func python(ctx context.Context, t *testing.T, program string, c *harness.Client) *exec.Cmd {
	cmd := exec.CommandContext(ctx, harness.Python(t, pythonSDKs), "-I", "-c", program)
	cmd.Env = []string{"HOME=" + t.TempDir(), "AGENTOS_URL=" + c.Base, "AGENTOS_KEY=" + c.Key}
	return cmd
}

// runPythonGuide runs each program of the guide, and checks the words that its comment promises.
func runPythonGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/how-to/python.md")
	if err != nil {
		t.Fatal(err)
	}
	programs := regexp.MustCompile("(?ms)^<!-- (?:prints: )?([^\n]*) -->\n```python\n(.*?)^```$").FindAllStringSubmatch(string(guide), -1)
	if len(programs) == 0 || len(programs) != strings.Count(string(guide), "```python") {
		t.Fatal("each program of the guide needs a comment that says what it prints")
	}
	tn := harness.NewTenant(t, harness.Up(t, suite.Binary(t)).Admin(t), nil)
	tn.Do(t, "PUT", "/v1/agents/agt_sample_echo_v1", `{"agent":{"model_ref":"`+echo+`"}}`)
	for _, p := range programs {
		if p[1] == "worker" {
			runPythonWorker(t, tn, p[2])
			continue
		}
		out, err := python(t.Context(), t, p[2], tn.Client).CombinedOutput()
		if err != nil || !strings.Contains(strings.Join(strings.Fields(string(out)), " "), p[1]) {
			t.Errorf("%s\nprints (%v)\n%s", p[2], err, out)
		}
	}
}

// runPythonWorker gives the worker a call that takes longer than a silent worker keeps one.
func runPythonWorker(t *testing.T, tn *harness.Tenant, program string) {
	tn.Want(t, 201, "PUT", "/v1/tools/tool.stock", `{"tool":{"kind":"worker","config":{"queue":"stock","timeout_ms":90000}}}`)
	tn.Want(t, 201, "PUT", "/v1/agents/agt_stock", `{"agent":{"model_ref":"`+echo+`","tool_ids":["tool.stock"]}}`)
	ctx, stop := context.WithCancel(t.Context())
	worker := python(ctx, t, program, tn.Issue(t, "svc_stock", []string{"tenant_worker"}, nil))
	worker.Stderr = t.Output()
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { stop(); _ = worker.Wait() }()
	runID := tn.Ask(t, "agt_stock", `/call tool.stock {"article":"lamp","seconds":`+form.Pick("1", "40")+`}`)
	events, err := tn.TryJournal(runID, 90*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	if last := events[len(events)-1].Raw; !strings.Contains(last, `stock\":7`) {
		t.Errorf("the run ended with %s", last)
	}
}
