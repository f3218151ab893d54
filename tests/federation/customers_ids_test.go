package federation_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// customerIDs checks that commands take a customer's id in place of its peering's.
func (s *storefront) customerIDs(t *testing.T) {
	wantTexts(t, s.sell(t, 2, "--to-customer", "tnt_named"), "--per-run 0")
	wantTexts(t, s.sell(t, 2, "--to-customer", "tnt_named", "--repeatable"), "--per-run 0")
	wantTexts(t, s.sell(t, 0, "--to-customer", "tnt_named", "--per-run", "0"),
		"bound partner tnt_named.local-tenant/tnt_named", "pseudonymous yes", "follow retention yes")
	wantNoTexts(t, s.sell(t, 0, "--to-customer", "tnt_named", "--pseudonymous=false"), "pseudonymous")

	s.cli(t, 0, "grants", "put", "prg_local/tnt_named", "--max-runs", "80")
	wantTexts(t, s.cli(t, 0, "peerings", "get", "tnt_named"), "max-runs=80")
	wantTexts(t, s.cli(t, 0, "grants", "get", "tnt_named"), "max-runs=80")
	wantTexts(t, s.cli(t, 0, "grants", "get", "acme/tnt_named"), "max-runs=80")
	s.root.Want(t, 409, "DELETE", "/v1/federation/peerings/tnt_named", nil)
	s.root.Want(t, 404, "GET", "/v1/federation/peerings/"+s.seller.ID, nil)

	other := harness.NewSeller(t, s.root, nil)
	s.cli(t, 0, "offers", "put", "--model", "tier:fast", "--tenant", other.ID, "--to-customer", "tnt_named", "--per-run", "0")
	s.root.Want(t, 409, "GET", "/v1/federation/peerings/tnt_named", nil)
	s.cli(t, 0, "grants", "put", "tnt_named", "--tenant", other.ID, "--max-runs", "7")
	wantTexts(t, s.cli(t, 0, "grants", "get", "tnt_named", "--tenant", s.seller.ID), "max-runs=80")
}
