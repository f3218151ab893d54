package console_test

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	customerOffer = `{"offer_id":"off_x","tenant_id":"tnt_red","agent_id":"agt_x","partner_tenant_id":"tnt_smith","granted":true}`
	openSettings  = "<details open><summary>More settings"
)

// addCustomer sends the form for a new customer, and returns the response and the API requests.
func addCustomer(t *testing.T, fields url.Values) (page string, asked []string) {
	t.Helper()
	api := of(map[string]string{
		"GET /v1/federation/offers":  `{"offers":[],"next_cursor":null}`,
		"POST /v1/federation/offers": `{"offer":` + customerOffer + `,"customer":{"tenant_id":"tnt_smith","secret":"aos_new"}}`,

		"GET /v1/federation/peerings/tnt_taken/statements": `{"statements":[]}`,
	})
	b, base := signedIn(t, api)
	address := base + "/offers/new-customer?agent=agt_x"

	page = b.page(address)
	fields.Set("terms.per_run_usd", "0")
	fields.Set("token", token(t, page))
	fields.Set("text", html.UnescapeString(regexp.MustCompile(`name="text" value="([^"]+)"`).FindStringSubmatch(page)[1]))

	_, page = b.do("POST", address, fields)
	return page, api.asked
}

func TestNewCustomer_ShowsFourFields(t *testing.T) {
	b, base := signedIn(t, of(nil))
	shown, _, _ := strings.Cut(b.page(base+"/offers/new-customer"), "<details><summary>More settings")

	var got []string
	for _, field := range regexp.MustCompile(`name="([^"]+)" aria-describedby`).FindAllStringSubmatch(shown, -1) {
		got = append(got, field[1])
	}

	want := []string{"customer_name", "agent_id", "terms.per_run_usd", "budget.max_cost_usd"}
	if !slices.Equal(got, want) {
		t.Errorf("got the fields %q, want %q", got, want)
	}
}

func TestNewCustomer_DerivesID(t *testing.T) {
	for _, c := range []struct{ name, id, want string }{
		{"Müller & Sons, Ltd.", "", "tnt_muller_sons_ltd"},
		{"東京商事", "", "tnt_[0-9a-f]{8}"},
		{strings.Repeat("a", 200), "", "tnt_a{40}_[0-9a-f]{8}"},
		{"Аптека 24", "", "tnt_24_[0-9a-f]{8}"},
		{"Smith", "tnt_chosen", "tnt_chosen"},
	} {
		page, asked := addCustomer(t, url.Values{"customer_name": {c.name}, "customer_id": {c.id}})
		if !regexp.MustCompile(`"customer_id":"` + c.want + `"`).MatchString(fmt.Sprint(asked)) {
			t.Errorf("%s: got the requests %q, want the ID %s", c.name, asked, c.want)
		}
		contains(t, page, `aos_new</pre><button type="button" data-copy`)
	}
}

// A derived ID never sells to an existing customer, and a refusal never hides an error or a typed value.
func TestNewCustomer_Refusals(t *testing.T) {
	for _, c := range []struct {
		name, maximum, message string
		open                   bool
	}{
		{"Taken", "", "tnt_taken already exists", true},
		{" ", "", "must not be empty", false},
		{" ", "3", "must not be empty", true},
	} {
		page, asked := addCustomer(t, url.Values{"customer_name": {c.name}, "terms.cap_usd": {c.maximum}})
		contains(t, page, c.message)

		open := strings.Contains(page, openSettings)
		if open != c.open || len(asked) > 0 {
			t.Errorf("%+v: got open = %v and the requests %q, want %v and no requests", c, open, asked, c.open)
		}
	}
}

func TestCustomer_RepeatsURLs(t *testing.T) {
	for api, command := range map[string]string{"http://acme.example": "curl", "https://acme.example": "curl --cacert api-ca.crt"} {
		b, base := signedIn(t, of(map[string]string{
			"GET /v1/federation/offers": `{"offers":[` + customerOffer + `],"next_cursor":null}`,
			"GET /v1/peer/info":         `{"peer":{"endpoints":{"stack_a_base_url":"` + api + `"}}}`,
		}))

		page := b.page(base + "/customers/tnt_smith")
		for _, path := range []string{"/v1", "/mcp", "/a2a/agt_x/"} {
			contains(t, page, api+path+`</code><button type="button" data-copy`)
		}
		contains(t, page, command+" "+api+"/v1/chat/completions", `-d '{"model":"agent/agt_x",`)
	}
}
