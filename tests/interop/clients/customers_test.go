package clients_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// Without it, a customer might need more than the URLs and the key that "offers put" has printed.
//
// Requirements: P11.
func TestCustomers(t *testing.T) {
	t.Parallel()
	d := suite.Shared(t)
	seller, keyFile := harness.NewSeller(t, d.Admin(t), nil), filepath.Join(t.TempDir(), "key")
	out := d.CLI(t, "offers", "put", seller.Agent, "--tenant", seller.ID, "--to-customer", seller.ID+"_smith",
		"--per-run", "0.25", "--budget", "100/month", "--stream", "--key-out", keyFile)
	key, err := os.ReadFile(keyFile)
	if out.Code != 0 || err != nil {
		t.Fatalf("got %+v and %v, want a key", out, err)
	}
	poor := seller.Customer(t, seller.ID+"_poor", `"budget":{"max_cost_usd":0.25,"window":"month"}`)
	env := []string{"KEY=" + strings.TrimSpace(string(key)), "POOR_KEY=" + poor.Key}
	for _, row := range regexp.MustCompile(`(?m)^(\w+) (url|model) +(\S+)$`).FindAllStringSubmatch(out.Stdout, -1) {
		env = append(env, strings.ToUpper(row[1]+"_"+row[2])+"="+row[3])
	}
	node(t, "@modelcontextprotocol/sdk", "customers.test.mjs", env...)
}
