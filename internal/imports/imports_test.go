package imports_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// layers lists the top-level directories, and a package that has its own place: a package may import only from its own layer and from
// those before it. The reason is that of the layer's place.
var layers = []struct{ name, why string }{
	{"internal", "several layers share it"},
	{"fault", "it only makes the error type public"},
	{"storage", "it stores bytes and must not know what they mean"},
	{"negotiation", "it compares two descriptions by pure functions, which are tested without a node"},
	{"tenancy", "who may do what is decided below everything that acts, so that nothing can act around it"},
	{"backup", "a copy of the store holds everything, whatever the rest of the system makes of it"},
	{"model", "Stack B serves agents and direct callers alike, and depends on neither"},
	{"agent", "Stack A doesn't know who listens, nor where a run was created"},
	{"peer", "other nodes are reached through trust and grants, not through the HTTP API"},
	{"docs", "the contracts say what is served, not how"},
	{"api", "the HTTP API calls the others; none of them knows HTTP"},
	{"web/console", "it does only what a client of the API can"},
	{"node", "it connects all packages; a package that knew how could not be tested alone"},
	{"docs/examples/custom", "it is a program that contains a node"},
	{"cmd", "commands only parse and print"},
	{"tests", "the suites look at the binary from outside"},
}

// importers lists the only package that may import each heavy library, and why there must be no second one.
var importers = []struct{ library, pkg, why string }{
	{"github.com/hashicorp/raft", "storage/replica", "terms and indexes mean nothing outside of the replica"},
	{"github.com/cockroachdb/pebble", "storage/replica", "the engine can be replaced only while everything else sees storage.Store"},
	{"github.com/hashicorp/memberlist", "peer/gossip", "gossip is unproven, and whoever imports it is tempted to believe it"},
	{"github.com/coder/websocket", "peer/carrier", "its deadlines close the connection, so others get a net.Conn that behaves like TCP"},
	{"github.com/hashicorp/yamux", "peer/tunnel", "its streams differ from TCP in timeouts and closing, which is corrected in one place"},
	{"github.com/julienschmidt/httprouter", "api", "routes are registered in one place, with their limits, authentication and audit"},
	{"github.com/minio/minio-go/v7", "backup", "its defaults don't suit every server, so that its options are chosen in one place"},
	{"github.com/aws/aws-sdk-go-v2", "model/provider/bedrock", "only its signer and its decoder are used; its clients have their own retries and connections"},
	{"github.com/xuri/excelize/v2", "agent/document/cellformat", "it reads files without bounds, so it gets only single values"},
	{"golang.org/x/text/encoding", "internal/textfile", "bytes become text in one place, which guesses nothing"},
	{"github.com/spf13/cobra", "cmd/agentos", "flags belong to the command line; packages take Options"},
	{"go.uber.org/zap/zapcore", "internal/zaplog", "loggers are built in one place, which redacts secrets; packages take a *zap.Logger"},
	{"github.com/modelcontextprotocol/go-sdk", "internal/mcp", "a server is a stranger, and its answers are limited and translated in one place"},
	{"github.com/a2aproject/a2a-go/v2", "agent/internal/a2a", "an outside agent is untrusted, and its answers are limited and translated in one place"},
	{"github.com/robfig/cron/v3", "agent/schedule", "its idea of daylight saving isn't ours, so that only its parser is used"},
	{"github.com/jackc/pgx/v5", "agent/postgres", "a copy is written in one way, which may be repeated; nothing reads from the database"},
	{"github.com/rogpeppe/go-internal/testscript", "cmd/agentos", "scripts test the command line; packages are tested in Go"},
	{"github.com/rogpeppe/go-internal/diff", "internal/jsondiff", "the command line and the console show the same differences"},
}

// shared are the packages of tests that any test may use, since they import nothing of the product.
var shared = []string{
	"tests/fake/vendors", "tests/ports", "tests/seed", "tests/form", "tests/fake/mcpserver", "tests/fake/a2aserver",
	"tests/fake/s3server", "tests/fake/collector", "tests/fake/issuer", "tests/harness", "tests/chromium",
	"tests/stable",
}

func TestDirection(t *testing.T) {
	for _, f := range parse(t) {
		for _, imported := range f.imports {
			if why := direction(f.dir, imported, f.test); why != "" {
				t.Errorf("%s imports %s: %s", f.path, strings.TrimPrefix(imported, module+"/"), why)
			}
		}
	}
}

// direction returns why a package in dir must not import imported, or "".
func direction(dir, imported string, test bool) string {
	inner, ours := strings.CutPrefix(imported, module+"/")
	if !ours || test && slices.Contains(shared, inner) {
		return ""
	}
	if o, ok := sharedOrder(dir, inner); ok {
		return o.direction(dir, inner, test)
	}
	from, to := layer(dir), layer(inner)
	switch {
	case from < 0 || to < 0:
		return "one of the two is in no layer; give its folder a place in the order first"
	case dir == "tests/decoders" && test && !strings.HasPrefix(inner, "cmd/"):
		return "" // it counts what decoders allocate, which only their own process can see
	case layers[from].name == "tests" && to != from:
		return "a suite that shares code with what it tests can be wrong in the same way and agree"
	case to > from:
		return fmt.Sprintf("%s comes later than %s: %s. Declare a small interface in %s and let node pass the thing in",
			layers[to].name, layers[from].name, layers[from].why, dir)
	case strings.HasPrefix(inner, "cmd/"):
		return "nothing outside of a command imports it or its packages"
	}
	return ""
}

// layer returns the index of the layer that dir belongs to: the one that names it most exactly.
func layer(dir string) int {
	found := -1
	for i, l := range layers {
		if within(dir, l.name) && (found < 0 || len(l.name) > len(layers[found].name)) {
			found = i
		}
	}
	return found
}

// A direction that always returned "" would pass TestDirection.
func TestDirection_refuses(t *testing.T) {
	for _, c := range []struct {
		dir, imported string
		test, refused bool
	}{
		{"storage", "api", false, true},
		{"agent/run", "peer/forward", false, true},
		{"agent", "agent/caller", false, false},
		{"agent/run", "agent", false, false},
		{"agent/run", "agent/event", false, false},
		{"api", "tenancy", false, false},
		{"attic", "storage", false, true},
		{"node", "cmd/agentos", false, true},
		{"node", "cmd/agentos/internal/fleet", true, true},
		{"cmd/other", "cmd/agentos/internal/fleet", false, true},
		{"cmd/agentos", "cmd/agentos/internal/fleet", false, false},
		{"cmd/agentos/internal/fleet", "cmd/agentos", false, true},
		{"cmd/agentos/internal/fleet", "cmd/agentos/internal/production", false, true},
		{"cmd/agentos/internal/fleet", "cmd/agentos/internal/production", true, false},
		{"cmd/agentos/internal/runs", "cmd/agentos/internal/cli", false, false},
		{"cmd/agentos/internal/cli", "cmd/agentos/internal/runs", false, true},
		{"cmd/agentos", "cmd/agentos/internal/unlisted", false, true},
		{"tests/onenode", "api/client", true, true},
		{"tests/onenode", "tests/harness", true, false},
		{"model/provider/openai", "tests/fake/vendors", true, false},
		{"model/provider/openai", "tests/fake/vendors", false, true},
		{"tests/fake/vendors", "model", false, true},
		{"internal/zaplog", "internal/fault", false, false},
		{"web/console", "api/client", false, false},
		{"api", "api/internal/apidocs", false, false},
		{"api", "web/console", false, true},
	} {
		if got := direction(c.dir, module+"/"+c.imported, c.test) != ""; got != c.refused {
			t.Errorf("direction(%q, %q, test=%v): refused = %v, want %v", c.dir, c.imported, c.test, got, c.refused)
		}
	}
}

// Requirements: V3.
func TestImporters(t *testing.T) {
	used := map[string]bool{}
	for _, f := range parse(t) {
		for _, imported := range f.imports {
			for _, i := range importers {
				switch {
				case !within(imported, i.library):
				case within(f.dir, i.pkg):
					used[i.library] = true
				case f.test && i.library == "go.uber.org/zap/zapcore": // tests may inspect log output
				case f.test && i.library == "golang.org/x/text/encoding": // tests write files in other encodings
				case f.dir == "agent/memory/internal/table" && strings.HasPrefix(imported, "github.com/cockroachdb/pebble/v2/"):
					// The search index uses the engine's file format, but not the engine.
				default:
					t.Errorf("%s imports %s, which only %s may: %s", f.path, imported, i.pkg, i.why)
				}
			}
		}
	}
	for _, i := range importers {
		if !used[i.library] {
			t.Errorf("%s doesn't import %s: remove the rule", i.pkg, i.library)
		}
	}
}

// within reports whether p is root or a path below it.
func within(p, root string) bool { return p == root || strings.HasPrefix(p, root+"/") }
