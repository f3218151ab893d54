package federation_test

import (
	"encoding/csv"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// keyFileOf writes a tenant's key to a file, and returns its path.
func keyFileOf(t *testing.T, tenant *harness.Tenant) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tenant.key")
	if err := os.WriteFile(path, []byte(tenant.Key), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// usageByOrganization checks that globex tells acme's runs from its own, also in a spreadsheet.
func usageByOrganization(t *testing.T, c *couple) {
	yesterday := time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly)
	c.finish(t, c.there.Agent, withFiles("/say sold"))
	own := c.there.Issue(t, "-2-3", []string{"tenant_user"}, nil)
	await(t, own, own.Ask(t, c.there.Agent, "/say own"), final)

	report := c.there.Want(t, 200, "GET", "/v1/usage?group_by=organization&from="+yesterday, nil)
	for row, want := range map[string]string{"usage.rows.0.group": "acme at globex", "usage.rows.1.group": "globex at globex"} {
		if got := report.Str(row+".organization") + " at " + report.Str(row+".executor"); got != want || report.At("usage.rows.2") != nil {
			t.Errorf("%s is %s, want %s: %s", row, got, want, report.Body)
		}
	}

	out := cli(t, c.globex, "usage", "--key-file", keyFileOf(t, c.there), "--group-by", "organization,principal", "--from", yesterday, "--output", "csv")
	records, err := csv.NewReader(strings.NewReader(out.Stdout)).ReadAll()
	if err != nil || len(records) != 3 {
		t.Fatalf("want a head and two rows: %v\n%s%s", err, out.Stdout, out.Stderr)
	}
	if want := []string{"organization", "executor", "principal", "requests"}; !slices.Equal(records[0][:4], want) {
		t.Errorf("the head is %v, want %v first", records[0], want)
	}
	if want := []string{"globex", "globex", "'-2-3", "1"}; !slices.Equal(records[2][:4], want) {
		t.Errorf("the own row is %v, want %v first", records[2], want)
	}
}

// toolByFlags checks that "tools add --agent" stores what its flags say. The order of the steps matters,
// because the command keeps the settings that it doesn't name.
func toolByFlags(t *testing.T, c *couple) {
	for _, step := range []struct{ flags, want string }{
		{"--files", `"config":{"agent_id":"agt_parts","files":true}`},
		{"--no-files --history --organization globex", `"config":{"agent_id":"agt_parts","history":true,"organization":"globex"}`},
	} {
		flags, want := step.flags, step.want
		out := cli(t, c.acme, append([]string{"tools", "add", "parts", "--key-file", keyFileOf(t, c.here), "--agent", "agt_parts"}, strings.Fields(flags)...)...)
		if got := c.here.Do(t, "GET", "/v1/tools/tool.parts", nil); !strings.Contains(string(got.Body), want) {
			t.Errorf("with %q the tool is %s, want %s\n%s", flags, got.Body, want, out.Stderr)
		}
	}
}
