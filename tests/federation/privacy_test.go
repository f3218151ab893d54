package federation_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/fake/collector"
	"github.com/nexixai/agentos/tests/harness"
)

// Neither organisation has to trust the other: what the caller's policy denies or its route
// redacts is nowhere at the host, and the work that a grant withholds is nowhere at the caller.
//
// Requirements: P5.
func TestPrivacy(t *testing.T) {
	t.Parallel()
	traces := collector.New()
	t.Cleanup(traces.Close)
	c := pairUp(t, 1, "--otlp-endpoint="+traces.URL, "--otlp-content")
	t.Run("a withheld journal", func(t *testing.T) { withheldJournal(t, c, traces) })

	var grants []string
	add := func(scopes []string) *couple { // granted together, so that acme is awaited once
		next := *c
		next.here, next.there = harness.NewTenant(t, c.here.Root, nil), harness.NewTenant(t, c.there.Root, nil)
		next.lead(t, nil)
		grants = append(grants, fmt.Sprintf(
			`{"tenant_id":%q,"local_tenant_id":%q,"agents":["*"],"journal":"full","scopes":["agents:read","%s"]}`,
			next.here.ID, next.there.ID, strings.Join(scopes, `","`)))
		return &next
	}
	control, stricter, denied, redacted := add(allScopes), add(approvingScopes), add(allScopes), add(allScopes)
	c.there.Root.Want(t, 200, "PUT", "/v1/federation/peerings/"+c.peering+"/exports", harness.JSON(`{"exports":[%s]}`, strings.Join(grants, ",")))
	awaitCapabilities(t, redacted, redacted.there.Agent)
	redacted.awaitRoute(t)

	t.Run("a full journal", func(t *testing.T) { fullJournal(t, control, traces) })
	t.Run("deny rules", func(t *testing.T) { deniedContent(t, denied) })
	t.Run("redaction", func(t *testing.T) { redactedContent(t, redacted) })
	redactedRetry(t, redacted) // not a subtest: the node that it starts again goes on
	t.Run("restored values", func(t *testing.T) { restoredValues(t, redacted) })
	t.Run("the stricter setting applies", func(t *testing.T) { stricterJournal(t, stricter) })
	t.Run("memory", func(t *testing.T) { partnerMemory(t, stricter) })
}

var approvingScopes = append(slices.Clone(allScopes), "calls:approve")

// evidence is everything that one organisation shows or keeps, by where it was found.
type evidence map[string][]byte

func (e evidence) add(place string, data []byte) { e[place] = append(e[place], data...) }

// places returns where the marker occurs.
func (e evidence) places(marker string) (found []string) {
	for place, data := range e {
		if bytes.Contains(data, []byte(marker)) {
			found = append(found, place)
		}
	}
	slices.Sort(found)
	return found
}

// withoutBlockHeaders joins the blocks of one of Pebble's write-ahead logs. Each begins with a header,
// which may be in the middle of a marker.
func withoutBlockHeaders(log []byte) (joined []byte) {
	const (
		blockBytes = 32 << 10
		typeOffset = 6
	)
	headerBytes := []int{7, 11, 19} // for the chunk types 1 to 4, 5 to 8, and 9 to 12

	for block := range slices.Chunk(log, blockBytes) {
		if len(block) <= typeOffset {
			break
		}

		if chunkType := block[typeOffset]; chunkType >= 1 && chunkType <= 12 {
			header := min(headerBytes[(chunkType-1)/4], len(block))
			joined = append(joined, block[header:]...)
		}
	}
	return joined
}

// collect adds a node's log and files, and what its API says about a tenant and all of its runs.
// The files of so young a node are its uncompressed write-ahead logs; the tests' controls prove
// that markers are found in them.
func (e evidence) collect(t *testing.T, n *harness.Node, tenant *harness.Tenant) evidence {
	t.Helper()
	for _, path := range []string{"/v1/runs", "/v1/calls", "/v1/admin/audit?limit=500", "/v1/agents"} {
		e.add("API", tenant.Want(t, 200, "GET", path, nil).Body)
	}
	for runID := range runsOf(t, tenant.Client) {
		await(t, tenant.Client, runID, final)
		for _, path := range []string{"", "/events", "/context"} {
			e.add("API", tenant.Want(t, 200, "GET", "/v1/runs/"+runID+path, nil).Body)
		}
	}
	e.add("log", []byte(n.Output()))
	err := filepath.WalkDir(n.DataDir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			var data []byte
			data, err = os.ReadFile(path)
			e.add("data directory", data)
			if filepath.Ext(path) == ".log" {
				e.add("data directory", withoutBlockHeaders(data))
			}
		}
		if os.IsNotExist(err) { // the node has just deleted it
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// command runs the command line against a node with a key, and returns all that it printed.
func command(t *testing.T, n *harness.Node, key string, args ...string) string {
	t.Helper()
	keyFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(keyFile, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	argv := slices.Concat([]string{suite.Binary(t)}, args, []string{"--api-url", n.URL(), "--key-file", keyFile})
	out := harness.Command(t, time.Minute, "", nil, argv...)
	if out.Code != 0 {
		t.Fatalf("agentos %v: %+v", args, out)
	}
	return squeezed(out.Stdout + out.Stderr)
}

func wantAll(t *testing.T, text string, want ...string) {
	t.Helper()
	for _, one := range want {
		if !strings.Contains(text, one) {
			t.Errorf("%q is missing from:\n%s", one, text)
		}
	}
}

// Two partners in one tenant get a warning, and memory_owner keeps them apart.
func partnerMemory(t *testing.T, c *couple) {
	second := *c
	second.here = harness.NewTenant(t, c.here.Root, nil)
	out := command(t, c.globex.Nodes[0], c.globex.AdminKey(t), "peerings", "exports", c.peering,
		"--tenant", c.here.ID+"="+c.there.ID, "--tenant", second.here.ID+"="+c.there.ID,
		"--agents", "*", "--journal", "full", "--scopes", strings.Join(allScopes, ","))
	wantAll(t, out, "their visibility tool calls and results, intermediate answers, models and costs", "memory_owner: partner",
		fmt.Sprintf("warning: acme/%s, acme/%s share the memory of %s", c.here.ID, second.here.ID, c.there.ID))
	second.lead(t, nil)
	second.awaitRoute(t)

	answer := func(by *harness.Tenant, text string) string {
		return await(t, by.Client, by.Ask(t, c.there.Agent, text), status("completed")).Str("run.output.text")
	}
	for owner, shared := range map[string]bool{"tenant": true, "partner": false} {
		c.there.Want(t, 200, "PUT", "/v1/agents/"+c.there.Agent,
			harness.JSON(`{"agent":{"tool_ids":["tool.kv.put","tool.kv.get"],"memory_owner":%q}}`, owner))
		answer(c.here, fmt.Sprintf(`/call tool.kv.put {"key":%q,"value":"discount"}`, owner))
		for _, reader := range []*harness.Tenant{c.here, second.here, c.there} {
			got := answer(reader, fmt.Sprintf(`/call tool.kv.get {"key":%q}`, owner))
			if strings.Contains(got, "discount") != (shared || reader == c.here) {
				t.Errorf("with memory_owner %s, %s reads %s of what %s stored", owner, reader.ID, got, c.here.ID)
			}
		}
	}
}
