package rest_test

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

// guide returns the first code block of a language in the how-to guide.
func guide(language string) string {
	return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(read("../../../docs/how-to/rest-api.md"))[1]
}

// TestPrometheus queries a real Prometheus with the guide's hand-written operation.
//
// Requirements: A4.
func TestPrometheus(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "prometheus")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	w, address := newWorld(t), freeAddress()
	w.write("empty.yaml", "")
	w.launch(address, "/-/ready", "prometheus", "--config.file=empty.yaml", "--storage.tsdb.path=data", "--web.listen-address="+address)
	w.write("metrics.yaml", strings.Replace(guide("yaml"), "127.0.0.1:9090", address, 1))
	w.cli(0, "tools put tool.metrics --file metrics.yaml", "tool.metrics.query GET /query")
	w.putAgent("tool.metrics")
	w.outcome(w.start(`tool.metrics.query {"query":"absent(up{job=\"a&b/é\"}) + 41","time":"7"}`), "job:a&b/é", "value:[7 42]")
	w.outcome(w.start(`tool.metrics.query {"query":"no_such_function(1)"}`), "status 400", "unknown function", "no_such_function")
}

// TestOAuth: a token of oidc-provider is reused, and renewed when it is revoked and before it expires.
func TestOAuth(t *testing.T) {
	t.Parallel()
	harness.Needs(t, "node")
	harness.NeedsFile(t, "../../js/node_modules/openapi-backend/package.json")
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}
	w := newWorld(t)
	w.write("shop.yaml", strings.Replace(read(shopDocument), ", exclusiveMinimum: true", "", 1)) // openapi-backend can't read it
	url := w.serveAPI("shop.yaml", "oauth")
	add := "tools add shop --openapi shop.yaml --no-approval --retry-for 0 --url " + url + "/v1 " +
		strings.NewReplacer("https://login.example.com", url, `\`, "").Replace(guide("text"))
	const list = `tool.shop.orders_list {"customer-id":"a b","tag":["x","y"],"ids":["1","2"]}`
	w.write("client.secret", "wrong")
	w.cli(0, add)
	w.putAgent("tool.shop")
	w.outcome(w.start(list), "invalid_client")
	w.cli(0, "tools get tool.shop", "failing")

	w.write("client.secret", "s3cret+/")
	w.cli(0, add)
	for range 2 {
		w.outcome(w.start(list), "status:ok", "issued:1", "/v1/customers/a%20b/orders?tag=x&tag=y&ids=1,2")
	}
	harness.NewClient(url, "").Want(t, 200, "POST", "/revoke", nil)
	w.outcome(w.start(`tool.shop.orders_create {"customer-id":"a","body":{"item":7}}`), "status:ok", "item:7", "issued:2", "refused:1")
	expiry := time.Now().Add(2 * time.Second)
	w.await("the token to expire", func() bool { return time.Now().After(expiry) })
	w.outcome(w.start(list), "status:ok", "issued:3", "refused:1")

	w.d.Env = append(w.d.Env, "TOOL_SHOP_OAUTH_CLIENT_SECRET=s3cret+/")
	w.write("tool.yaml", w.cli(0, add+" --print"))
	w.cli(0, "diff --file tool.yaml")
}

// TestGitHub follows the guide with GitHub's document. Only the long form has that.
func TestGitHub(t *testing.T) {
	form.RequireLong(t)
	harness.Needs(t, "node", "npm")
	modules := harness.NodeModules(t, "../../js/github")
	if !harness.InNamespace(t, suite.Binary(t), 10*time.Minute) {
		return
	}
	const file = "api.github.com.json"
	w, text := newWorld(t), read(filepath.Join(modules, "node_modules/@octokit/openapi/generated", file))
	w.write(file, text)
	w.importTen(file)
	w.write("github.headers", "Authorization: Bearer s3cret\n")
	url := w.serveAPI(file) + "/v1"
	commands := strings.Split(strings.NewReplacer("\\\n", "", "https://api.github.com", url).Replace(strings.TrimSpace(guide("sh"))), "\n")
	if len(commands) > 5 {
		t.Errorf("the guide has %d commands, want at most 5", len(commands))
	}
	add := strings.TrimPrefix(commands[2], "agentos ")
	w.cli(0, add)
	w.putAgent("tool.github")
	w.outcome(w.start(`tool.github.issues_list-for-repo {"owner":"o","repo":"r","state":"open","labels":"a,b c","per_page":5}`),
		"status:ok", "operation:issues/list-for-repo")
	w.outcome(w.approve(w.start(`tool.github.issues_create-comment {"owner":"o","repo":"r","issue_number":7,"body":{"body":"Hi"}}`)),
		"status:ok", "operation:issues/create-comment", "body:Hi")
	harness.NewClient(url, "").Want(t, 400, "POST", "/repos/o/r/issues/7/comments", harness.JSON(`{}`)) // it does validate

	w.d.Env = append(w.d.Env, "TOOL_GITHUB_AUTHORIZATION=Bearer s3cret")
	w.cli(0, add+" --tag issues")
	w.write("tool.yaml", w.cli(0, add+" --tag issues --print"))
	w.cli(0, "diff --file tool.yaml")
	w.cli(2, "tools add all --openapi "+file+" --url "+url, "at most 128", "issues (")
	w.importAll(add, text)
}

// importTen measures an import of ten operations.
func (w *world) importTen(file string) {
	argv := w.d.Argv("tools", "add", "ten", "--openapi", file, "--url", "http://127.0.0.1:1")
	for id := range strings.FieldsSeq("issues/get issues/create issues/update issues/list-comments pulls/list pulls/create " +
		"pulls/merge repos/update repos/create-repo-ruleset search/code") {
		argv = append(argv, "--operation", id)
	}
	cmd := exec.CommandContext(w.t.Context(), argv[0], argv[1:]...)
	cmd.Dir = w.d.Dir
	out, err := cmd.CombinedOutput()
	took, mib := cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10
	w.t.Logf("ten operations: %v, %d MiB", took, mib)
	if err != nil || strings.Count(string(out), "tool.ten.") != 10 || took > 10*time.Second || mib > 1024 {
		w.t.Errorf("got %v and %s, want ten tools within 10 s of CPU time and 1 GiB", err, out)
	}
}

// importAll checks that each operation has a reason, or becomes a tool that the node accepts.
func (w *world) importAll(add, document string) {
	var parsed struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	if err := json.Unmarshal([]byte(document), &parsed); err != nil {
		w.t.Fatal(err)
	}
	var ids []string
	for _, item := range parsed.Paths {
		for _, operation := range item {
			ids = append(ids, operation.OperationID)
		}
	}
	slices.Sort(ids)
	names, left := make(map[string]bool), 0
	for batch := range slices.Chunk(ids, 64) {
		args := strings.Fields(add)
		for _, id := range batch {
			args = append(args, "--operation", id)
		}
		out := w.d.CLI(w.t, args...)
		if out.Code != 0 {
			w.t.Fatalf("got %+v, want success", out)
		}
		for _, reason := range regexp.MustCompile(`warning: \S+ is left out: .+`).FindAllString(out.Stderr, -1) {
			w.t.Log(reason)
			left++
		}
		for _, name := range regexp.MustCompile(`tool\.github\.\S+`).FindAllString(out.Stdout, -1) {
			names[name] = true
		}
	}
	w.t.Logf("%d of %d operations were converted", len(names), len(ids))
	if len(names)+left != len(ids) || len(names) < 1200 {
		w.t.Errorf("got %d names and %d reasons, want %d in all, and at least 1200 names", len(names), left, len(ids))
	}
}
