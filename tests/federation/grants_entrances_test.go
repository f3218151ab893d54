package federation_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/tests/harness"
)

// saleChange is one change of a grant or an offer, as each entrance spells it. BUYER, SELLER, PEERING
// and OFFER stand for ids; OFFER is that of agt_x.
type saleChange struct {
	name string
	// before has the members of the stored definition, or is "" if there is no grant yet.
	before string
	flags  string
	// file has the members of the whole definition, and api the method, the path and the body of a
	// request that makes only this change.
	file, api string
	// console has the page of a form, and the entered values as a query. It is "" if no form has the setting.
	console string
	// want is a part of the stored result, and refusal a part of every entrance's error instead.
	want, refusal string
}

const (
	soldX  = `{"agent_id":"agt_x","terms":{"per_run_usd":0.02}}`
	sellsX = `"offers":[` + soldX + `]`

	putOfferX  = "offers put agt_x --to acme/BUYER "
	putGrantX  = "grants put acme/BUYER "
	newOffer   = "offers/new organization=acme&partner_tenant_id=BUYER&tenant_id=SELLER&"
	editOfferX = "offers/OFFER/edit "
	editLimits = "peerings/PEERING/budgets/BUYER "
)

func offerOfX(members string) string { return `"offers":[{"agent_id":"agt_x",` + members + `}]` }

func postOffer(agentID, members string) string {
	return fmt.Sprintf(`POST offers {"offer":{"tenant_id":"SELLER","agent_id":%q,"organization":"acme",`+
		`"partner_tenant_id":"BUYER",%s}}`, agentID, members)
}

func putExports(members string) string {
	return `PUT peerings/PEERING/exports {"exports":[{"tenant_id":"BUYER","local_tenant_id":"SELLER",` + members + `}]}`
}

func offerChanges() []saleChange {
	const (
		price  = `"terms":{"per_run_usd":0.02}`
		raised = `"terms":{"per_run_usd":0.03}`
		budget = `"budget":{"max_cost_usd":500,"window":"month"}`
	)
	return []saleChange{{
		name: "new offer", want: `"max_cost_usd":500`,
		flags: putOfferX + "--per-run 0.02 --budget 500/month", file: `"quotas":{` + budget + `},` + sellsX,
		api: postOffer("agt_x", price+","+budget), console: newOffer + "agent_id=agt_x&terms.per_run_usd=0.02&budget.max_cost_usd=500",
	}, {
		name: "shared memory", before: sellsX, want: `"memory:write"`,
		flags:   "offers put agt_shared --to acme/BUYER --per-run 0.02 --share-memory",
		file:    `"offers":[` + soldX + `,{"agent_id":"agt_shared",` + price + `,"shared_namespaces":["kv.agent.agt_shared"]}]`,
		api:     postOffer("agt_shared", price+`,"share_memory":true`),
		console: newOffer + "agent_id=agt_shared&terms.per_run_usd=0.02&share_memory=true",
	}, {
		name: "shared memory without consent", refusal: "shar",
		flags: "offers put agt_shared --to acme/BUYER --per-run 0.02", file: `"offers":[{"agent_id":"agt_shared",` + price + `}]`,
		api: postOffer("agt_shared", price), console: newOffer + "agent_id=agt_shared&terms.per_run_usd=0.02",
	}, {
		name: "announced price", before: sellsX, want: `"from":"2099-03-01T00:00:00Z"`,
		flags: putOfferX + "--per-run 0.03 --from 2099-03-01", file: offerOfX(price + `,"announced":{"from":"2099-03-01",` + raised + `}`),
		api: postOffer("agt_x", raised+`,"from":"2099-03-01T00:00:00Z"`), console: editOfferX + "terms.per_run_usd=0.03&from=2099-03-01",
	}, {
		name: "journal and stream", before: sellsX, want: `"journal":"full"`,
		flags: putOfferX + "--journal full --stream", file: offerOfX(price + `,"journal":"full","stream":true`),
		api: postOffer("agt_x", `"journal":"full","stream":true`), console: editOfferX + "journal=full&stream=true",
	}, {
		name: "card and schema", before: sellsX, want: `"fixed_schema":false`,
		flags: putOfferX + "--listed --fixed-schema=false", file: offerOfX(price + `,"listed":true,"fixed_schema":false`),
		api: postOffer("agt_x", `"listed":true,"fixed_schema":false`),
	}, {
		name: "end of keep_grant", before: offerOfX(price + `,"keep_grant":true`), want: `"journal":"withheld","offer`,
		flags: putOfferX + "--keep-grant=false", file: sellsX,
		api: postOffer("agt_x", `"keep_grant":false`), console: editOfferX + "keep_grant=",
	}, {
		name: "price of a paused buyer", before: `"scopes":["runs:read"],` + sellsX, want: `"scopes":["runs:read"]`,
		flags: putOfferX + "--per-run 0.03", file: offerOfX(raised),
		api: postOffer("agt_x", raised), console: editOfferX + "terms.per_run_usd=0.03",
	}, {
		name: "blank price", before: sellsX, refusal: "must",
		flags: putOfferX + "--per-run=", file: offerOfX(`"terms":{"per_run_usd": }`),
		api: postOffer("agt_x", `"terms":{"per_run_usd":null}`), console: editOfferX + "terms.per_run_usd=",
	}, {
		name: "blank price of a new offer", refusal: "must",
		flags: putOfferX + "--per-run=", file: offerOfX(`"terms":{"per_run_usd":null}`),
		api: postOffer("agt_x", `"terms":null`), console: newOffer + "agent_id=agt_x",
	}, {
		name: "cap without room", before: sellsX, refusal: "every run would exceed",
		flags:   putOfferX + "--per-run 0.02 --per-million-in 3 --cap 0.02",
		file:    offerOfX(`"terms":{"per_run_usd":0.02,"per_million_input_usd":3,"cap_usd":0.02}`),
		api:     postOffer("agt_x", `"terms":{"per_run_usd":0.02,"per_million_input_usd":3,"cap_usd":0.02}`),
		console: editOfferX + "terms.per_million_input_usd=3&terms.cap_usd=0.02",
	}, {
		name: "withdrawal", before: offerOfX(price + `,"journal":"full"`), want: `"agents":[],"journal":"withheld"`,
		flags: "offers delete agt_x --to acme/BUYER", file: `"offers":[]`, api: "DELETE offers/OFFER", console: "offers/OFFER ",
	}, {
		name: "withdrawal under all agents", before: `"agents":["*"],` + sellsX, refusal: "Cannot withdraw the offer of agt_x",
		flags: "offers delete agt_x --to acme/BUYER", file: `"agents":["*"]`, api: "DELETE offers/OFFER", console: "offers/OFFER ",
	}}
}

func grantChanges() []saleChange {
	const limits = `"quotas":{"budget":{"max_cost_usd":5,"window":"day"},"max_concurrent_runs":3,"max_run_cost_usd":1}`
	settings := func(name, before, flags, members, console, want, refusal string) saleChange {
		return saleChange{name, before, putGrantX + flags, members + "," + sellsX, putExports(members), console, want, refusal}
	}

	return []saleChange{
		{
			name: "new grant", want: `"agents":["agt_y"]`,
			flags: putGrantX + "--agents agt_y", file: `"agents":["agt_y"]`, api: putExports(`"agents":["agt_y"]`),
		},
		settings("limits", sellsX, "--budget 5/day --max-runs 3 --max-run-cost 1", limits,
			editLimits+"budget.max_cost_usd=5&budget.window=day&max_concurrent_runs=3&max_run_cost_usd=1", `"max_concurrent_runs":3`, ""),
		settings("no limits", limits+","+sellsX, "--budget= --max-runs= --max-run-cost=", `"quotas":null`,
			editLimits+"budget.max_cost_usd=&max_concurrent_runs=&max_run_cost_usd=", `"SELLER","scopes"`, ""),
		settings("stop by cost", sellsX, "--max-run-cost 0", `"quotas":{"max_run_cost_usd":0}`,
			editLimits+"max_run_cost_usd=0", `"max_run_cost_usd":0`, ""),
		settings("limit below the fee", sellsX, "--max-run-cost 0.01", `"quotas":{"max_run_cost_usd":0.01}`,
			editLimits+"max_run_cost_usd=0.01", "", "every run would exceed"),
		settings("budget without an amount", sellsX, "--budget /day", `"quotas":{"budget":{"max_cost_usd":null,"window":"day"}}`,
			"", "", "budget"),
		settings("pause and class", sellsX, "--scopes runs:read --max-class internal",
			`"scopes":["runs:read"],"max_data_classification":"internal"`, "", `"granted":false`, ""),
	}
}

// saleEntrance makes a change, and returns what it has printed.
type saleEntrance func(t *testing.T, s *salesFiles, c saleChange) (output string, accepted bool)

// TestGrants_Entrances makes each change of an offer and of a grant in every way, and finds the same
// stored result or the same refusal.
//
// Requirements: P11.
func TestGrants_Entrances(t *testing.T) {
	t.Parallel()
	entrances := map[string]saleEntrance{
		"flags": changeByFlags(suite.Binary(t)), "file": changeByFile(suite.Binary(t)), "api": changeByAPI, "console": changeInConsole,
	}
	compareEntrances(t, pairUp(t, 1), slices.Concat(offerChanges(), grantChanges()), entrances)
}

// TestGrants_ReleasedCommandLine pairs each command line with the node of the other release. The result
// must be that of the node's own command line.
//
// Requirements: P11.
func TestGrants_ReleasedCommandLine(t *testing.T) {
	t.Parallel()
	present, released := suite.Binary(t), harness.ReleasedBinary(t, harness.LatestRelease)

	kinds := []string{"new offer", "announced price", "withdrawal under all agents", "new grant", "no limits"}
	changes := slices.DeleteFunc(slices.Concat(offerChanges(), grantChanges()), func(c saleChange) bool {
		return !slices.Contains(kinds, c.name)
	})
	for i := range changes {
		changes[i].refusal = strings.TrimSuffix(changes[i].refusal, " withdraw the offer of agt_x") // the releases word it differently
	}

	for name, node := range map[string]string{"present node": present, "released node": released} {
		t.Run(name, func(t *testing.T) {
			c := pairOf(t, present, node, 1)
			for _, by := range []func(string) saleEntrance{changeByFlags, changeByFile} {
				compareEntrances(t, c, changes, map[string]saleEntrance{"present": by(present), "released": by(released)})
			}
		})
	}
}

func compareEntrances(t *testing.T, c *couple, changes []saleChange, entrances map[string]saleEntrance) {
	s := newSalesFiles(t, c)
	s.export(t, 200, []exportedGrant{}) // a put of the exports would remove the couple's own grant
	s.seller.Want(t, 201, "PUT", "/v1/agents/agt_shared", harness.JSON(sharingAgent, "agent"))
	// Applying a changed agent makes the command line describe that agent in the grant's plan.
	const agent = "agent: {agent_id: agt_x, instructions: Answer %s.}"

	for _, change := range changes {
		results := make(map[string]string)
		for name, enter := range entrances {
			if change.console == "" && name == "console" {
				continue
			}

			s.job.Do(t, "DELETE", s.path(), nil) // there may be none
			if change.before != "" {
				s.job.Want(t, 201, "PUT", s.path(), json.RawMessage(`{"grant":{`+change.before+`}}`))
			}
			s.writeFile(t, "agent.yaml", fmt.Sprintf(agent, name+" "+change.name))

			before := s.storedSale(t)
			output, accepted := enter(t, s, change)
			after := s.storedSale(t)
			results[after] = name

			switch {
			case accepted != (change.refusal == "") || !strings.Contains(output, change.refusal):
				t.Errorf("%s by %s: got %s (accepted: %t), want the refusal %q", change.name, name, output, accepted, change.refusal)
			case accepted == (after == before) || !strings.Contains(after, change.want):
				t.Errorf("%s by %s: got %s after %s, want %s", change.name, name, after, before, change.want)
			}
		}
		if len(results) != 1 {
			t.Errorf("%s: got different results, want one:\n%v", change.name, results)
		}
	}
	s.job.Do(t, "DELETE", s.path(), nil)
}

// storedSale returns the seller's grants and offers, without their times.
func (s *salesFiles) storedSale(t *testing.T) string {
	t.Helper()
	offers, _ := s.seller.Want(t, 200, "GET", "/v1/federation/offers", nil).At("offers").([]any)
	for _, o := range offers {
		delete(o.(map[string]any), "created_at")
		delete(o.(map[string]any), "updated_at")
	}
	exports := s.seller.Root.Want(t, 200, "GET", "/v1/federation/peerings/"+s.peering, nil).At("peering.exports")

	stored, err := json.Marshal([]any{exports, offers})
	if err != nil {
		t.Fatal(err)
	}
	return strings.ReplaceAll(string(stored), s.seller.ID, "SELLER")
}

// withIDs replaces the words that stand for ids.
func (s *salesFiles) withIDs(t *testing.T, text string) string {
	t.Helper()
	offerID := s.seller.Want(t, 200, "GET", "/v1/federation/offers", nil).Str("offers.0.offer_id")
	return strings.NewReplacer("BUYER", s.buyer.ID, "SELLER", s.seller.ID, "PEERING", s.peering, "OFFER", offerID).Replace(text)
}

func (s *salesFiles) tryCommand(t *testing.T, binary, key string, args ...string) (output string, accepted bool) {
	t.Helper()
	s.writeFile(t, ".key", key)
	env := []string{"AGENTOS_API_URL=" + s.globex.Nodes[0].URL(), "AGENTOS_KEY_FILE=.key"}
	out := harness.Command(t, bound, s.dir, env, append([]string{binary}, args...)...)
	return out.Stdout + out.Stderr, out.Code == 0
}

func changeByFlags(binary string) saleEntrance {
	return func(t *testing.T, s *salesFiles, c saleChange) (string, bool) {
		return s.tryCommand(t, binary, s.globex.AdminKey(t), strings.Fields(s.withIDs(t, c.flags+" --tenant SELLER"))...)
	}
}

func changeByFile(binary string) saleEntrance {
	return func(t *testing.T, s *salesFiles, c saleChange) (string, bool) {
		s.define(t, c.file)
		return s.tryCommand(t, binary, s.job.Key, "apply", "-f", ".", "--set", "sales", "--prune", "--yes-really")
	}
}

func changeByAPI(t *testing.T, s *salesFiles, c saleChange) (string, bool) {
	parts := strings.SplitN(s.withIDs(t, c.api), " ", 3)
	var body any
	if len(parts) == 3 {
		body = json.RawMessage(parts[2])
	}

	a := s.seller.Root.Do(t, parts[0], "/v1/federation/"+parts[1], body)
	return string(a.Body), a.Status < 400
}

// changeInConsole submits a form with what it has preselected, except for the entered values.
func changeInConsole(t *testing.T, s *salesFiles, c saleChange) (string, bool) {
	action, query, _ := strings.Cut("/console/"+s.withIDs(t, c.console), " ")
	entered, err := url.ParseQuery(query)
	if err != nil {
		t.Fatal(err)
	}

	browser, cookie := s.seller.As(""), "none=0"
	post := func(path string, form url.Values) harness.Answer {
		return browser.Do(t, "POST", path, form.Encode(),
			"Cookie", cookie, "Content-Type", "-", "Content-Type", "application/x-www-form-urlencoded")
	}
	signedIn := post("/console/sign-in", url.Values{"key": {s.globex.AdminKey(t)}})
	cookie, _, _ = strings.Cut(signedIn.Header.Get("Set-Cookie"), ";")

	page, containing := action, `name="text"`
	if query == "" { // a button in the list
		page, containing = "/console/offers", `action="`+action+`"`
	}
	forms := strings.Split(string(browser.Want(t, 200, "GET", page, nil, "Cookie", cookie).Body), "<form ")
	i := slices.IndexFunc(forms, func(form string) bool { return strings.Contains(form, containing) })
	if i < 0 {
		t.Fatalf("%s: got %s, want a form with %s", page, forms, containing)
	}

	form, _, _ := strings.Cut(forms[i], "</form>")
	values := preselectedValues(form)
	for name, value := range entered {
		values[name] = value
	}
	if entered.Has("keep_grant") { // a browser omits an unchecked box
		values.Del("keep_grant")
	}

	a := post(action, values)
	return string(a.Body), a.Status < 400
}
