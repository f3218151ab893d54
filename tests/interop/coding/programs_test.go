package coding_test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/form"
	"github.com/nexixai/agentos/tests/harness"
)

const (
	address     = "ann.lee@acme-mail.de"
	sourceFile  = "maintainer = " + address + "\n"
	writtenFile = "contact = " + address + "\n"
	codingTask  = "Write the address in old.conf into new.conf."
)

// toolArguments are those of Codex's exec_command, of opencode's read and write, and of Claude Code's Bash and ToolSearch.
type toolArguments struct {
	Cmd      string `json:"cmd,omitempty"`
	Command  string `json:"command,omitempty"`
	Query    string `json:"query,omitempty"`
	FilePath string `json:"filePath,omitempty"`
	Content  string `json:"content,omitempty"`
}

// codingModel plays a model that reads old.conf and writes new.conf, with the tools of Codex, opencode or
// Claude Code. If it can search for tools, it loads one first.
func codingModel(conversation []vendors.Message, tools []string) vendors.Reply {
	call := func(command, tool string, a toolArguments) vendors.Reply {
		if slices.Contains(tools, "exec_command") {
			tool, a = "exec_command", toolArguments{Cmd: command}
		} else if slices.Contains(tools, "Bash") {
			tool, a = "Bash", toolArguments{Command: command}
		}
		return vendors.Reply{Calls: []vendors.ToolCall{{Name: tool, Arguments: a}}}
	}
	results := slices.DeleteFunc(conversation, func(m vendors.Message) bool { return m.Role != "tool" })
	if slices.Contains(tools, "ToolSearch") {
		if len(results) == 0 {
			return vendors.Reply{Calls: []vendors.ToolCall{{Name: "ToolSearch", Arguments: toolArguments{Query: "select:NotebookEdit"}}}}
		}
		if results = results[1:]; !slices.Contains(tools, "NotebookEdit") {
			return vendors.Reply{Text: "The tool wasn't loaded."}
		}
	}
	switch {
	case len(tools) == 0:
		return vendors.Reply{Text: "A title"}
	case len(results) == 0:
		return call("cat old.conf", "read", toolArguments{FilePath: "old.conf"})
	case len(results) == 1:
		seen := regexp.MustCompile(`maintainer = (\S+)`).FindStringSubmatch(results[0].Text)
		if seen == nil {
			return vendors.Reply{Text: "The file can't be read: " + results[0].Text}
		}
		line := "contact = " + seen[1]
		return call("echo '"+line+"' > new.conf", "write", toolArguments{FilePath: "new.conf", Content: line + "\n"})
	}
	return vendors.Reply{Text: "Done."}
}

// codingSite is a tenant with the ruleset of docs/how-to/sdks.md, and two kinds of backend that play codingModel.
type codingSite struct {
	tenant  *harness.Tenant
	servers []*vendors.Server
	root    string
	setups  []string // the guide's blocks: the ruleset, Codex, opencode and Claude Code
}

func newCodingSite(t *testing.T) *codingSite {
	root, err := harness.Root()
	if err != nil {
		t.Fatal(err)
	}
	guide, err := os.ReadFile(filepath.Join(root, "docs", "how-to", "sdks.md"))
	if err != nil {
		t.Fatal(err)
	}
	// On the shared node, these backends would serve the tiers of other tests' tenants.
	own := harness.Up(t, suite.Binary(t))
	s := &codingSite{tenant: harness.NewTenant(t, own.Admin(t), nil), root: root}
	for _, m := range regexp.MustCompile("(?ms)^```bash\n(.*?)^```$").FindAllSubmatch(guide, -1) {
		s.setups = append(s.setups, string(m[1]))
	}
	if len(s.setups) != 4 {
		t.Fatalf("docs/how-to/sdks.md has %d set-ups for coding programs, want 4", len(s.setups))
	}
	for _, service := range []string{"anthropic", "deepseek"} {
		server := vendors.Start(t, service)
		server.Play(codingModel)
		s.servers = append(s.servers, server)
		s.tenant.Root.Want(t, 201, "PUT", "/v1/admin/backends/"+service,
			harness.JSON(`{"backend":{"url":%q,"key":%q},"tenants":[%q]}`, server.URL, server.Key, s.tenant.ID))
	}
	// The tenant's administrator puts the ruleset, and the platform's updates the tenant.
	const agentos = `agentos() {
		if [ "$1" = rulesets ]; then url=$AGENTOS_URL key=$AGENTOS_KEY; else url=%q key=%q; fi
		(umask 077; echo "$key" > key); %q "$@" --api-url "$url" --key-file key
	}
	`
	s.shell(t, t.TempDir(), "", fmt.Sprintf(agentos, s.tenant.Root.Base, s.tenant.Root.Key, suite.Binary(t))+s.setups[0])
	return s
}

// shell runs a script with a clean environment, and returns its output.
func (s *codingSite) shell(t *testing.T, dir, model, script string) string {
	t.Helper()
	out := harness.Command(t, 3*time.Minute, dir, nil, "env", "-i", "PATH="+os.Getenv("PATH"), "HOME="+t.TempDir(),
		"AGENTOS_URL="+s.tenant.Base, "AGENTOS_KEY="+s.tenant.Key, "TENANT="+s.tenant.ID, "MODEL="+model,
		"bash", "-euo", "pipefail", "-c", script)
	if out.Code != 0 {
		t.Fatalf("exit code %d\n%s\n%s", out.Code, out.Stdout, out.Stderr)
	}
	return out.Stdout + out.Stderr
}

// eachModel gives work a project for each kind of backend, and checks the file that it has written.
func (s *codingSite) eachModel(t *testing.T, name string, work func(t *testing.T, dir, model string) string) {
	for _, model := range []string{"anthropic/claude-opus-5", "deepseek/deepseek-chat"} {
		t.Run(name+" with "+model, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, "old.conf"), []byte(sourceFile), 0o600); err != nil {
				t.Fatal(err)
			}
			output := work(t, dir, model)
			written, err := os.ReadFile(filepath.Join(dir, "new.conf"))
			if string(written) != writtenFile || !strings.Contains(output, "Done.") {
				t.Errorf("new.conf has %q (%v), want %q. The client said:\n%s", written, err, writtenFile, output)
			}
			for _, server := range s.servers {
				for _, c := range server.Calls() {
					if strings.Contains(string(c.Body), address) {
						t.Fatalf("the vendor got the address at %s", c.Path)
					}
				}
			}
		})
	}
}

// TestCoding_Programs runs Codex, opencode and Claude Code as docs/how-to/sdks.md sets them up.
// They are large, so only `make faults PART=interop/coding` installs them.
//
// Requirements: B1, B4.
func TestCoding_Programs(t *testing.T) {
	form.RequireLong(t)
	if !harness.InNamespace(t, suite.Binary(t), 9*time.Minute) {
		return
	}
	s := newCodingSite(t)
	modules := filepath.Join(s.root, "tests", "js", "coding", "node_modules")
	s.eachModel(t, "Codex", func(t *testing.T, dir, model string) string {
		command := fmt.Sprintf(`%q exec --skip-git-repo-check --sandbox workspace-write -c 'otel.metrics_exporter="none"'`,
			filepath.Join(modules, ".bin", "codex"))
		for _, setting := range []string{
			"check_for_update_on_startup", "analytics.enabled", "feedback.enabled", "features.plugins",
			"features.remote_plugin", "features.apps", "features.daemon_auto_start", "features.daemon_updates",
		} {
			command += " -c " + setting + "=false"
		}
		return s.shell(t, dir, model, fmt.Sprintf("%s%s %q", s.setups[1], command, codingTask))
	})
	arch := cmp.Or(map[string]string{"amd64": "x64"}[runtime.GOARCH], runtime.GOARCH)
	s.eachModel(t, "Claude Code", func(t *testing.T, dir, model string) string {
		program := filepath.Join(modules, "@anthropic-ai", "claude-code-linux-"+arch, "claude")
		out := s.shell(t, dir, model, fmt.Sprintf("%s%q -p %q --allowedTools Bash --debug-file debug.log </dev/null", s.setups[3], program, codingTask))
		if log, err := os.ReadFile(filepath.Join(dir, "debug.log")); err != nil || regexp.MustCompile(`API error.*\b400\b`).Match(log) {
			t.Errorf("the node refused a request (%v):\n%s", err, log)
		}
		return out
	})
	s.eachModel(t, "opencode", func(t *testing.T, dir, model string) string {
		offline := `OPENCODE_PURE=1 npm_config_offline=true OPENCODE_CONFIG_CONTENT='{"share":"disabled"}'`
		for _, part := range []string{"AUTOUPDATE", "MODELS_FETCH", "DEFAULT_PLUGINS", "LSP_DOWNLOAD"} {
			offline += " OPENCODE_DISABLE_" + part + "=1"
		}
		program := filepath.Join(modules, "opencode-linux-"+arch, "bin", "opencode")
		return s.shell(t, dir, model, fmt.Sprintf("%s%s %q run %q", s.setups[2], offline, program, codingTask))
	})
}
