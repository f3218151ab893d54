//go:build simulation

package lifecycle_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
)

// request is a drawn request for a run. Its text contains a marker, by which the model recognises
// everything that derives from it: runs, their history, calls and effects.
type request struct {
	number int
	origin int // the organisation that gets it
	host   int // the organisation whose agent it names
	user   int // index of userPolicies
	create client.RunCreate
	member string // the tenant member that sends it in place of the user, or ""
	// inChat says that it is a call of a model API. Its run has the default limits, and so waits a day for a person.
	inChat bool
	// personWait is how long the runs of such a call have waited for people, in waits that have ended.
	personWait time.Duration

	tags    int // number of effects in its program
	padding int // bytes to add to the input of its next effect
}

// agentOf returns the agent that routes lead to an organisation for.
func agentOf(org int) string { return "agt_" + orgNames[org] }

const markerPrefix = "~request"

func (r *request) marker() string { return markerPrefix + strconv.Itoa(r.number) + "~" }

// requestsIn returns the requests whose markers are in data, in the order of appearance.
func (w *world) requestsIn(data []byte) (named []*request) {
	for {
		var found bool
		if _, data, found = bytes.Cut(data, []byte(markerPrefix)); !found {
			return named
		}
		digits, _, _ := bytes.Cut(data, []byte("~"))
		if n, err := strconv.Atoi(string(digits)); err == nil {
			named = append(named, w.plan.requests[n])
		}
	}
}

// limit returns how long a run of the request may take at most.
func (r *request) limit() time.Duration {
	return time.Duration(r.create.Options.TimeoutMS+r.create.Options.MaxWaitMS) * time.Millisecond
}

var longPadding = regexp.MustCompile(`x{100}x+`)

func (r *request) String() string {
	shown := r.create
	if c := shown.Context; len(c.Labels) > 1 {
		shown.Context = &client.RunContext{UserID: c.UserID, Labels: map[string]string{"count": strconv.Itoa(len(c.Labels))}}
	}
	body := longPadding.ReplaceAllStringFunc(toJSON(shown), func(s string) string {
		return fmt.Sprintf("(%d bytes)", len(s))
	})
	return fmt.Sprintf("request %d by user %d of %s for %s: %s", r.number, r.user, orgNames[r.origin], agentOf(r.host), body)
}

func toJSON(v any) string {
	raw, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return string(raw)
}

// newRequest draws a request, to which all enabled features contribute.
func (d *draw) newRequest() *request { return d.newRequestWith(func(*request) {}) }

// newRequestWith is like newRequest, but lets adjust change the request before its program is drawn.
func (d *draw) newRequestWith(adjust func(*request)) *request {
	r := &request{number: len(d.plan.requests), user: oneOf(d, 0, 0, 0, 1)}
	r.create.Context = &client.RunContext{}
	r.create.Options = &client.RunOptions{
		TimeoutMS: habit[int64](d, "timeout", 3000, 30_000, 30_000, 60_000),
		MaxWaitMS: oneOf[int64](d, 0, 0, 30_000),
		Priority:  oneOf(d, "", "", "low", "high"),
	}
	d.request, d.plan.requests = r, append(d.plan.requests, r)
	for _, f := range d.enabled {
		if f.shape != nil {
			f.shape(d, r)
		}
	}
	adjust(r)
	r.create.Input = client.Text{Type: "text", Text: d.program()}
	return r
}

// program draws the input of a run: its request's marker, and directives for the built-in model.
func (d *draw) program() string {
	lines := []string{d.request.marker()}
	if d.chance(perCase(d, "slow model", 0, 0, 70)) {
		lines = append(lines, "/wait "+oneOf(d, "3s", "10s"))
	}
	for range 1 + d.below(3-min(d.depth, 1)) {
		line := drawWeighted(d, d.directives)
		call, isCall := strings.CutPrefix(line, "/call ")
		if isCall && strings.HasPrefix(lines[len(lines)-1], "/call ") && d.chance(15) {
			line, d.request.create.Options.MaxParallelCalls = "/and "+call, 4
		}
		lines = append(lines, line)
	}
	if d.chance(60) {
		lines = append(lines, d.effectCall(payTool))
	}
	return strings.Join(append(lines, "/say done"), "\n")
}

// user is a principal with a single key.
type user struct {
	client  *client.Client
	key     string
	keyID   string
	retired bool // its key may be revoked
	revoked tick // when it certainly was

	principalID string
}

// users holds the current principals of the busy tenants.
type users struct {
	current map[[2]int]*user // by organisation and index of userPolicies
	issued  int
}

// userPolicies are the policy contexts of the users' keys.
var userPolicies = []client.PolicyContext{{}, {}, {DataClassification: "restricted"}, {Region: "us"}}

// user returns a user of an organisation's busy tenant. A revoked one is replaced by a new principal.
func (w *world) user(org, index int) (u *user, ok bool) {
	all, o := stateOf[users](w), w.orgs[org]
	if u := all.current[[2]int{org, index}]; u != nil && !u.retired {
		return u, true
	}
	all.issued++
	key, err := o.operator.IssueKey(w.ctx(), busyTenantID, client.KeyCreate{
		PrincipalID: fmt.Sprint("usr_", all.issued), PrincipalType: "user", Roles: []string{"tenant_user"},
		PolicyContext: &userPolicies[index], DisplayName: mark("name", org),
	})
	if !w.accepted(err) {
		return nil, false
	}
	w.prepared()
	u = &user{client: o.client(key.Secret), key: key.Secret, keyID: key.ID, principalID: key.PrincipalID}
	put(&all.current, [2]int{org, index}, u)
	return u, true
}

// submit creates a run of a request.
func (w *world) submit(r *request) {
	if u, ok := w.user(r.origin, r.user); ok {
		run, err := u.client.CreateRun(w.ctx(), agentOf(r.host), r.create)
		w.recordCreation(u, run, err)
	}
}

// recordCreation records the answer to a call of u that creates a run.
func (w *world) recordCreation(u *user, run *client.Run, err error) {
	if !w.accepted(err) {
		return
	}
	w.log("    created %s", run.ID)
	l := w.lineageOf(run.ID)
	l.creator = u
	if run.Waiting != nil && run.Waiting.For == "conversation" {
		l.follows = run.Waiting.RunID
		w.tally["turns that waited"]++
	}
}
