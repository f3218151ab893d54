package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// TestPeeringStatement_restored: acme's cluster clu_a0 and globex's clu_g0 have been replaced.
func TestPeeringStatement_restored(t *testing.T) {
	party := func(cluster string) string {
		name := map[byte]string{'a': "acme", 'g': "globex"}[cluster[0]]
		return fmt.Sprintf(`{"organization":%q,"trust_domain":"%[1]s.example","cluster_id":"clu_%s"}`, name, cluster)
	}
	var all []string
	for i, l := range [][3]string{{"executor", "g1", "a1"}, {"origin", "a1", "g1"}, {"executor", "g0", "a1"}, {"origin", "a0", "g1"}} {
		all = append(all, fmt.Sprintf(`{"peering_id":"prg_1","role":%q,"state":"provisional","statement":{"ledger":"ldg_%d",
			"origin":%s,"executor":%s,"month":"2026-12","first_page":1,"last_page":1,"countersigned":1,"rows":[{"state":"agreed",
			"month":"2026-12","runs":%[2]d,"amount":"0"}]}}`, l[0], i+1, party(l[1]), party(l[2])))
	}
	out, voice, _ := told(t, map[string]string{
		"GET /v1/federation/peerings/globex/statements": `{"month":"2026-12","statements":[` + strings.Join(all, ",") + `]}`,
		"GET /v1/federation/peerings/prg_1":             `{"peering":{"state":"active","former_cluster_ids":["clu_g0"]}}`,
		"GET /v1/admin/cluster":                         `{"cluster":{"cluster_id":"clu_a1"}}`,
	}, "peerings", "statement", "globex")
	got := strings.Join(regexp.MustCompile(`ldg_\d|previous|total\b|\d runs?`).FindAllString(out, -1), " ")
	if got != "ldg_4 4 runs previous ldg_2 2 runs total 6 runs ldg_3 3 runs previous ldg_1 1 run total 4 runs" {
		t.Errorf("%s\n%s%s", got, out, voice)
	}
}

func TestPeeringStatement_noRuns(t *testing.T) {
	node := map[string]string{"GET /v1/federation/peerings/globex/statements": `{"month":"2026-12","statements":[]}`}
	path := filepath.Join(t.TempDir(), "out")
	_, voice, code := told(t, node, "peerings", "statement", "globex", "--export", path)
	if code != cli.ExitNotFound || !strings.Contains(voice, "nothing was exported") {
		t.Errorf("--export: code %d\n%s", code, voice)
	}
	_, voice, code = told(t, node, "peerings", "statement", "globex", "--csv", path)
	if text, _ := os.ReadFile(path); code != 0 || strings.Count(string(text), "\n") != 1 {
		t.Errorf("--csv: code %d, %q\n%s", code, text, voice)
	}
}
