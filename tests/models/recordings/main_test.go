// Package recordings_test replays recorded exchanges with hosted models from behind the matching kinds of
// backends, and compares what the built binary makes of them with a reading that shares no code with it.
//
// RECORDINGS names a directory of such recordings, which docs/benchmarks.md describes. Without it, the
// tests use the cases in testdata, which were written for this suite.
package recordings_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

var suite harness.Suite

func TestMain(m *testing.M) { os.Exit(suite.Run(m)) }

// recording is one exchange with a service.
type recording struct {
	Source   string            `json:"source"`
	Turn     int               `json:"turn"`
	Provider string            `json:"provider"`
	Model    string            `json:"model"`
	API      string            `json:"api"`
	Status   int               `json:"status"`
	Headers  map[string]string `json:"headers"`
	Body     string            `json:"body"`
	Binary   []byte            `json:"body_base64"`
}

func (r *recording) String() string { return fmt.Sprintf("%s, turn %d", r.Source, r.Turn) }

// kind returns the kind of backend that connects the service.
func (r *recording) kind() string {
	named := []string{"anthropic", "azure", "bedrock", "deepseek", "gemini", "groq", "mistral", "openrouter", "xai"}
	if slices.Contains(named, r.Provider) {
		return r.Provider
	}
	return "openai"
}

func (r *recording) streams() bool {
	return r.Status == 200 && !strings.HasPrefix(strings.TrimSpace(r.Body), "{")
}

// load returns all recordings.
func load(t *testing.T) (all []*recording) {
	t.Helper()
	dir := cmp.Or(os.Getenv("RECORDINGS"), "tests/models/recordings/testdata")
	if !filepath.IsAbs(dir) {
		dir = filepath.Join("..", "..", "..", dir)
	}

	files, _ := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	for _, file := range files {
		raw, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}

		for line := range bytes.Lines(raw) {
			r := new(recording)
			if err := json.Unmarshal(line, r); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			all = append(all, r)
		}
	}

	if len(all) == 0 {
		t.Fatalf("%s has no recordings in files *.jsonl", dir)
	}
	return all
}

// newTenant returns a tenant of a new node. Its ruleset redacts nothing, so that texts stay as recorded.
func newTenant(t *testing.T) *harness.Tenant {
	t.Helper()
	tn := harness.NewTenant(t, harness.Up(t, suite.Binary(t)).Admin(t), nil)
	tn.Want(t, 201, "PUT", "/v1/policy/rulesets/pol_plain", `{"ruleset":{"redact":[]}}`)
	tn.Root.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, `{"tenant_update":{"default_policy_id":"pol_plain"}}`)
	return tn
}

// value is decoded JSON of any form. The recordings differ too much for types.
type value struct{ any }

func decode(text string) value {
	var v value
	_ = json.Unmarshal([]byte(text), &v.any) // what isn't JSON has no members
	return v
}

func (v value) at(path string) value { return value{harness.At(v.any, path)} }

func (v value) has(path string) bool { return v.at(path).any != nil }

func (v value) text(path string) string {
	s, _ := v.at(path).any.(string)
	return s
}

func (v value) float(path string) float64 {
	f, _ := v.at(path).any.(float64)
	return f
}

func (v value) count(path string) int64 { return int64(v.float(path)) }

func (v value) list(path string) (list []value) {
	items, _ := v.at(path).any.([]any)
	for _, item := range items {
		list = append(list, value{item})
	}
	return list
}

func (v value) members() map[string]any {
	m, _ := v.any.(map[string]any)
	return m
}

func encode(v any) string {
	raw, _ := json.Marshal(v) // it was decoded from JSON, or is a literal
	return string(raw)
}

// dataOf returns the data of a stream's events.
func dataOf(stream string) (events []value) {
	for line := range strings.Lines(stream) {
		if data, ok := strings.CutPrefix(line, "data:"); ok && strings.Contains(data, "{") {
			events = append(events, decode(data))
		}
	}
	return events
}
