//go:build simulation

package lifecycle_test

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

// Administrators, users and members log in to an MCP server and out of it, while runs read their mail.
// A call gets the mail of its run's principal exactly while that principal has a login, and a buyer's
// call is never sent. Tokens reach only the server.
var _ = register(feature{
	name: "logins",
	needs: []string{
		"children", "customers", "deletion", "forwarding", "members", "offers", "questions", "restore", "resumes",
		"triggers",
	},
	counters: []string{
		seen("access", toolSink), seen("refresh", toolSink), seen("mail", memberSink), seen("mail", readerSink),
		"mail of child runs", "mail of resumed runs", "mail of triggered runs", "mail after a restore",
		"calls without a login", "calls after a logout", "calls for a claimed user", "personal calls of partners",
		"personal calls of customers", "answers left to the owner", "deleted tenants with logins",
	},
	setup:      func(*draw) step { return newStep(addMailTool, "%s has personal logins", mailTool) },
	started:    startLogins,
	actions:    []action{{4, changeLogin}, {4, readMail}, {1, readMailAsCustomer}},
	directives: []directive{{4, func(d *draw) string { return mailCall(d.request.marker()) }}},
	flows: map[string]flowRule{
		"code": onlyAt(mailTokenURL), "refresh": onlyAt(mailTokenURL), "access": onlyAt(mailURL),
		"mail": func(w *world, n []int, at sink) bool {
			return at.servesOrigin(n[0]) && at.servesMember(stateOf[logins](w).accounts[n[1]].principalID)
		},
		"unsent": func(_ *world, _ []int, at sink) bool { return at.kind != toolSink },
	},
	sealed:     []string{"code", "access", "refresh"},
	onStored:   recordPrincipal,
	onEvent:    checkMailResult,
	onReceived: checkNoMailForPartners,
	atRest:     checkStoredLogins,
	restored:   readMailAfterRestore,
})

const (
	mailTool     = "tool.mail"
	readMailTool = mailTool + ".read"
	mailHost     = "mail.invalid"
	mailURL      = "https://" + mailHost + "/mail/mcp"
	mailTokenURL = "https://" + mailHost + "/mail/token"

	// connectionsPage is in the error of a call that lacks a login.
	connectionsPage = "/console/connections"
	// foreignSeal is in the error for tokens that were sealed for another principal.
	foreignSeal = "can't decrypt"

	ownLogin       = "a call uses the login of its run's principal"
	noBuyersLogins = "a buyer's call uses no personal login"
)

type logins struct {
	accounts []*mailAccount
	// principals has the stored principal of each run.
	principals map[runKey]string
	customer   *client.Client
}

// mailAccount is the account of a principal of a busy tenant.
type mailAccount struct {
	org         *org
	number      int
	principalID string
	client      *client.Client // nil before the first login
	loggedIn    setting[bool]
}

func (a *mailAccount) mark(kind string) string { return mark(kind, a.org.index, a.number) }

func (w *world) mailAccount(o *org, principalID string) *mailAccount {
	all := stateOf[logins](w)
	for _, a := range all.accounts {
		if a.org == o && a.principalID == principalID {
			return a
		}
	}

	a := &mailAccount{org: o, number: len(all.accounts), principalID: principalID, loggedIn: setting[bool]{{}}}
	all.accounts = append(all.accounts, a)
	return a
}

// onlyAt returns the rule for an organisation's credentials that only one URL may get.
func onlyAt(url string) flowRule {
	return func(_ *world, n []int, at sink) bool { return at.org.index == n[0] && at.name == url }
}

func mailCall(marker string) string {
	return fmt.Sprintf(`/call %s {"marker":%q}`, readMailTool, marker)
}

// serveMail records a request to the MCP server or its authorization server, and answers it.
func (w *world) serveMail(o *org, r *http.Request) *http.Response {
	var body []byte
	if r.Body != nil {
		body, _ = io.ReadAll(r.Body) // it is in memory
	}
	w.observe(func(at moment) { w.onReceived(received{at, o, r.URL, r.Header, body}) })

	served := r.Clone(r.Context())
	served.Body = io.NopCloser(bytes.NewReader(body))
	recorder := httptest.NewRecorder()
	mcpserver.Mailbox("https://"+mailHost).ServeHTTP(recorder, served)

	response := recorder.Result()
	response.Request = r
	return response
}

func mailDefinition() client.Tool {
	config := fmt.Appendf(nil, `{"url":%q,"oauth":{"grant":"personal"}}`, mailURL)
	return client.Tool{Kind: "mcp", Approval: "never", Config: config}
}

func addMailTool(w *world) {
	w.addTool(mailTool, new(mailDefinition()))
	for _, o := range w.orgs {
		w.logIn(o, o.administrator())
		_, err := o.admin.RefreshTool(w.ctx(), mailTool)
		w.must(err)
	}
}

// startLogins logs the first user and the first member in, so that most calls have a login to use.
func startLogins(w *world) {
	if u, ok := w.user(0, 0); ok {
		w.logIn(w.orgs[0], u)
	}
	if w.plan.has("members") {
		w.logIn(w.orgs[0], stateOf[members](w).users[0])
	}
	if w.plan.has("customers") {
		sellMail(w)
	}
}

func (w *world) logIn(o *org, u *user) {
	a := w.mailAccount(o, u.principalID)
	a.client = u.client
	a.loggedIn.change(w, true, func() error {
		err := w.redeem(u.client, a.mark("code"))
		if err != nil && strings.Contains(err.Error(), foreignSeal) {
			w.violate(ownLogin, "%s got %v, want a login", a.principalID, err)
		}
		return err
	})
}

// redeem logs the client's principal in with an authorization code.
func (w *world) redeem(c *client.Client, code string) error {
	login, err := c.BeginToolLogin(w.ctx(), mailTool, "http://127.0.0.1:1/callback")
	if err != nil {
		return err
	}

	callback := client.ToolLoginCallback{Attempt: login.Attempt, State: login.State, Code: code}
	_, err = c.CompleteToolLogin(w.ctx(), mailTool, callback)
	return err
}

func changeLogin(d *draw) step {
	how := oneOf(d, "logs in", "logs in", "logs in", "logs out", "is logged out by the administrator")
	index := oneOf(d, 0, 0, 1)
	role := "user"
	if d.has("members") && d.chance(50) {
		role = "member"
	}

	return newStep(func(w *world) {
		u, ok := w.user(0, index)
		if !ok {
			return
		}
		if role == "member" {
			u = stateOf[members](w).users[index]
		}

		o := w.orgs[0]
		loggedIn := &w.mailAccount(o, u.principalID).loggedIn
		switch how {
		case "logs in":
			w.logIn(o, u)
		case "logs out":
			loggedIn.change(w, false, func() error { return u.client.LogoutTool(w.ctx(), mailTool, "") })
		default:
			loggedIn.change(w, false, func() error { return o.admin.LogoutTool(w.ctx(), mailTool, u.principalID) })
		}
	}, role+" %d "+how, index)
}

// readMail lets a user read mail in a run that claims the administrator, who has a login, as its user.
func readMail(d *draw) step {
	r := d.newRequestWith(func(r *request) {
		r.host = r.origin
		r.create.Context.UserID = adminID
	})
	r.create.Input.Text = strings.Replace(r.create.Input.Text, "\n", "\n/wait 1s\n"+mailCall(r.marker())+"\n", 1)
	resumed := d.has("resumes") && d.chance(40)

	return newStep(func(w *world) {
		u, ok := w.user(r.origin, r.user)
		if !ok {
			return
		}

		run, err := u.client.CreateRun(w.ctx(), agentOf(r.host), r.create)
		w.recordCreation(u, run, err)
		if err == nil && resumed {
			w.cancelAndResume(u, run.ID)
		}
	}, "create (and resume: %v) %v", resumed, r)
}

var storedPrincipal = regexp.MustCompile(`"principal_id":"([^"]+)"`)

func recordPrincipal(w *world, c change) {
	if runID, ok := w.newRunIn(c); ok && w.plan.has("logins") {
		if match := storedPrincipal.FindSubmatch(c.value); match != nil {
			put(&stateOf[logins](w).principals, runKey{c.org, runID}, string(match[1]))
		}
	}
}

// principalOf returns whose call has created the root of a run. Only if the model doesn't know that,
// as for a schedule or after a lost response, does it believe the root's record.
func (w *world) principalOf(r *modelRun) string {
	creator := cmp.Or(r.root().creator, new(user))
	return cmp.Or(creator.principalID, stateOf[logins](w).principals[runKey{r.org, r.root().id}])
}

func checkMailResult(w *world, r *modelRun, e *journalEvent) {
	p := &e.Payload
	if e.Type != event.ToolCallCompleted || p.ToolID != readMailTool || r.forwarded {
		return
	}
	if r.underGrant() { // see checkNoMailForPartners
		if p.Error.Code == string(fault.Forbidden) {
			w.tally["personal calls of partners"]++
		}
		return
	}

	a := w.mailAccount(r.org, w.principalOf(r))
	mayHaveLogin := a.loggedIn.ever(r.requested[p.CallID], e.tick, equals(true))
	mayLackLogin := a.loggedIn.ever(r.requested[p.CallID], e.tick, equals(false)) || r.org.deleting
	switch {
	case p.Status == "ok":
		if !mayHaveLogin || !bytes.Contains(p.Output, []byte(a.mark("mail"))) {
			w.violate(ownLogin, "%v got %s, want %s only while %s has a login", r, p.Output, a.mark("mail"), a.principalID)
		}
		countMail(w, r)
	case strings.Contains(p.Error.Message, connectionsPage) && mayLackLogin:
		w.tally["calls without a login"]++
		if a.client != nil {
			w.tally["calls after a logout"]++
		}
		if r.request.create.Context.UserID == adminID {
			w.tally["calls for a claimed user"]++
		}
	case strings.Contains(p.Error.Message, connectionsPage), strings.Contains(p.Error.Message, foreignSeal),
		p.Error.Code == string(fault.Internal):
		w.violate(ownLogin, "%v got %v, want the mail of %s", r, p.Error, a.principalID)
	}
}

func countMail(w *world, r *modelRun) {
	if r.parent != nil {
		w.tally["mail of child runs"]++
	}
	if r.source != nil {
		w.tally["mail of resumed runs"]++
	}
	if w.isTriggered(r) {
		w.tally["mail of triggered runs"]++
	}
}

func checkNoMailForPartners(w *world, got received) {
	ofPartner := func(r *request) bool { return r.origin != got.org.index }
	if got.url.Host == mailHost && slices.ContainsFunc(w.requestsIn(got.body), ofPartner) {
		w.violate(noBuyersLogins, "%s has sent %s", got.org.name, got.body)
	}
}

// answerer returns who answers a question of a run at o: the administrator, unless the run can use
// another principal's login. It checks that the administrator is then refused.
func (w *world) answerer(o *org, r *modelRun, resolve func(*client.Client) error) *client.Client {
	owner := r.root().creator
	root := w.byID[runKey{o, r.root().id}]
	usesLogins := w.plan.has("logins") && root != nil && !root.forwarded && !root.underGrant()
	if !usesLogins || owner == nil || owner.client == o.admin {
		return o.admin
	}

	err := resolve(o.admin)
	if err == nil {
		w.violate("only its principal steers a run with a personal login", "the administrator has answered %v", r)
	}
	if client.Is(err, fault.Forbidden) {
		w.tally["answers left to the owner"]++
	}
	return owner.client
}

// The ids begin with shopID, so that storedInShop follows the tenants' runs.
const (
	mailSellerID   = shopID + "_mail"
	mailCustomerID = shopID + "_reader"
	mailAgent      = "agt_mail"
)

// sellMail offers an agent with the tool to a customer. The seller's principal that logs in has the
// same id as the customer's.
func sellMail(w *world) {
	o := w.orgs[0]
	o.addTenant(mailSellerID)
	namesake := client.KeyCreate{PrincipalID: "svc_customer", Roles: []string{"tenant_admin"}}
	key, err := o.operator.IssueKey(w.ctx(), mailSellerID, namesake)
	w.must(err)
	seller := o.client(key.Secret)

	_, err = seller.PutTool(w.ctx(), mailTool, mailDefinition())
	w.must(err)
	w.must(w.redeem(seller, w.mailAccount(o, namesake.PrincipalID).mark("code")))
	_, err = seller.RefreshTool(w.ctx(), mailTool)
	w.must(err)

	offer := client.NewOffer{TenantID: mailSellerID, AgentID: mailAgent, CustomerID: mailCustomerID, Terms: &client.Terms{}}
	stateOf[logins](w).customer = w.sellAgentWithTool(seller, offer, mailTool)
}

func readMailAsCustomer(d *draw) step {
	if !d.has("customers") {
		return instead(changeLogin(d))
	}

	return newStep(func(w *world) {
		output := w.outputOf(stateOf[logins](w).customer, mailAgent, mailCall(mark("unsent", 0)))
		if strings.Contains(output, string(fault.Forbidden)) {
			w.tally["personal calls of customers"]++
		}
	}, "%s tries to read mail", mailCustomerID)
}

// outputOf creates a run, and returns the output that it has a moment later, as JSON.
func (w *world) outputOf(c *client.Client, agentID, text string) string {
	run, err := c.CreateRun(w.ctx(), agentID, client.RunCreate{
		Input: client.Text{Type: "text", Text: text}, Options: &client.RunOptions{TimeoutMS: 10_000},
	})
	if !w.accepted(err) {
		return ""
	}

	<-time.After(checkEvery / 2)
	run, err = c.GetRun(w.ctx(), run.ID)
	if !w.accepted(err) {
		return ""
	}

	w.log("    %s is %s with %s", run.ID, run.Status, toJSON(run.Output))
	return toJSON(run.Output)
}

func checkStoredLogins(w *world) {
	if !w.plan.has("logins") {
		return
	}

	w.checkExport(w.orgs[0])
	for _, o := range w.orgs {
		stored := false
		o.read(func(s storage.Snapshot) error {
			return s.Scan(storage.Prefix(tenancy.TenantKey(busyTenantID, "tool-logins", "")), func(string, []byte) bool {
				stored = true
				return false
			})
		})

		switch {
		case o.deleted && stored, !o.deleting && !stored: // the administrator never logs out
			w.violate("logins last as long as their tenant", "%s has logins: got %v, want %v", o.name, stored, !stored)
		case o.deleted:
			w.tally["deleted tenants with logins"]++
		}
	}
}

// readMailAfterRestore checks that each login of the backup still belongs to its principal.
func readMailAfterRestore(w *world, b *backup) {
	for _, a := range stateOf[logins](w).accounts {
		if a.org != b.org || a.loggedIn.ever(b.taken, b.taken, equals(false)) {
			continue
		}

		output := w.outputOf(a.client, agentOf(a.org.index), mailCall(""))
		switch {
		case strings.Contains(output, a.mark("mail")):
			w.tally["mail after a restore"]++
		case markerPattern.MatchString(output), strings.Contains(output, connectionsPage):
			w.violate(ownLogin, "after the restore, %s got %s, want %s", a.principalID, output, a.mark("mail"))
		}
	}
}
