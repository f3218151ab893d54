package console_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/nexixai/agentos/web/console"
)

// A page shows what the API gives for the reader's key, and nothing of others.
func TestConsole_Rights(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_red", nil, `run.created {"status":"queued"}`, `run.completed {"status":"completed"}`)
	api.add("tnt_blue", "run_blue", nil)
	s := serve(t, api, "k")
	b := newBrowser(t)

	if status, page := b.do("GET", s.URL+"/console/runs/run_red", nil); status != 200 || !strings.Contains(page, "Sign in to AgentOS") {
		t.Fatalf("without a session: %d\n%s", status, page)
	}
	if status, page := b.do("POST", s.URL+"/console/sign-in", url.Values{"key": {"aos_wrong"}}); status != 401 || !strings.Contains(page, "isn’t valid") && !strings.Contains(page, "isn&#39;t valid") {
		t.Fatalf("a wrong key: %d\n%s", status, page)
	}
	list := b.signIn(s.URL, "aos_ann")
	if !strings.Contains(list, "/console/runs/run_red") || strings.Contains(list, "run_blue") || !strings.Contains(list, "tnt_red") {
		t.Errorf("the list is\n%s", list)
	}
	if page := b.page(s.URL + "/console/runs/run_red"); !strings.Contains(page, "Created") || !strings.Contains(page, "$0.25") {
		t.Errorf("the run is\n%s", page)
	}
	for _, path := range []string{"/console/runs/run_blue", "/console/runs/run_blue/conversation", "/console/runs/run_blue/live", "/console/runs/run_none", "/console/runs/run_red/events/9", "/console/nothing", "/console/runs/run_red/cancel"} {
		if status, page := b.do("GET", s.URL+path, nil); status != 404 || strings.Contains(page, "tnt_blue") {
			t.Errorf("%s: %d\n%s", path, status, page)
		}
	}
	api.mu.Lock()
	defer api.mu.Unlock()
	for _, r := range api.seen {
		if !strings.HasPrefix(r.RemoteAddr, "127.0.0.1:") || len(r.Cookies()) > 0 {
			t.Errorf("%s %s comes from %q with the cookies %v", r.Method, r.URL.Path, r.RemoteAddr, r.Cookies())
		}
	}
}

// A session counts on every node with the same seal key, ends with its key, and means nothing outside of the console.
func TestConsole_Session(t *testing.T) {
	api := newAPI()
	first, second, stranger := serve(t, api, "k"), serve(t, api, "k"), serve(t, api, "other")
	b := newBrowser(t)
	b.signIn(first.URL, "aos_ann")
	cookies := b.Jar.Cookies(must(url.Parse(first.URL + "/console/")))
	if len(cookies) != 1 || len(b.Jar.Cookies(must(url.Parse(first.URL+"/v1/runs")))) != 0 {
		t.Fatalf("cookies: %v", cookies)
	}
	// Ports don't tell cookies apart, so that the jar sends it to all three.
	if page := b.page(second.URL + "/console/runs"); !strings.Contains(page, "Sign out") {
		t.Errorf("another node of the cluster asks to sign in:\n%s", page)
	}
	if page := b.signIn(first.URL, "aos_bob"); !strings.Contains(page, "Sign out") || !strings.Contains(page, "tnt_blue") {
		t.Errorf("a second tab can't sign in:\n%s", page)
	}
	if page := b.page(stranger.URL + "/console/runs"); !strings.Contains(page, "Sign in to AgentOS") {
		t.Errorf("a node of another cluster takes the session:\n%s", page)
	}
	b.signIn(first.URL, "aos_ann") // the other cluster has removed it
	if status, _ := b.do("GET", first.URL+"/v1/runs", nil, "Cookie", cookies[0].String()); status != 401 {
		t.Errorf("the API takes the cookie: %d", status)
	}
	api.revoke("aos_ann")
	if status, _ := b.do("GET", first.URL+"/console/runs/run_red/live", nil, "Accept", "text/event-stream"); status != 401 {
		t.Errorf("a stream with a revoked key: %d", status)
	}
	if page := b.page(first.URL + "/console/runs"); !strings.Contains(page, "Sign in to AgentOS") || !strings.Contains(page, "your key has expired or been revoked") || !strings.Contains(page, `value="/console/runs"`) {
		t.Errorf("with a revoked key:\n%s", page)
	}
	if left := b.Jar.Cookies(must(url.Parse(first.URL + "/console/"))); len(left) != 0 {
		t.Errorf("the cookie stays: %v", left)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestConsole_Cookie(t *testing.T) {
	c, err := console.New(console.Options{API: newAPI(), Seal: seal{"k"}, ClusterID: "clu_1"})
	if err != nil {
		t.Fatal(err)
	}
	for base, secure := range map[string]bool{"http://node": false, "https://node": true} {
		r := httptest.NewRequest("POST", base+"/console/sign-in", strings.NewReader("key=aos_ann"))
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		w := httptest.NewRecorder()
		c.ServeHTTP(w, r)
		cookies := w.Result().Cookies()
		if len(cookies) != 1 {
			t.Fatalf("%s: %d, cookies %v", base, w.Code, cookies)
		}
		if k := cookies[0]; k.Secure != secure || !k.HttpOnly || k.SameSite != http.SameSiteStrictMode || k.Path != "/console/" || k.MaxAge != 12*3600 || strings.Contains(k.Value, "aos_ann") {
			t.Errorf("%s: %+v", base, k)
		}
	}
}

// A change needs a form of this console: the same origin, and the session's token.
func TestConsole_Forms(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_red", map[string]any{"status": "running", "completed_at": nil}, `run.created {"status":"queued"}`)
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	secret := token(t, b.page(s.URL+"/console/runs/new"))
	cancel := s.URL + "/console/runs/run_red/cancel"
	for name, c := range map[string]struct {
		token   string
		headers []string
	}{
		"no token":        {"", nil},
		"wrong token":     {"x", nil},
		"another site":    {secret, []string{"Sec-Fetch-Site", "cross-site"}},
		"another port":    {secret, []string{"Sec-Fetch-Site", "same-site"}},
		"another origin":  {secret, []string{"Origin", "http://127.0.0.1:1"}},
		"a hidden origin": {secret, []string{"Origin", "null"}},
	} {
		if status, _ := b.do("POST", cancel, url.Values{"token": {c.token}}, c.headers...); status != 403 {
			t.Errorf("%s: %d, want 403", name, status)
		}
	}
	if len(api.asked) != 0 {
		t.Fatalf("these forms have changed something: %v", api.asked)
	}
	if status, page := b.do("POST", cancel, url.Values{"token": {secret}}, "Origin", s.URL, "Sec-Fetch-Site", "same-origin"); status != 200 || len(api.asked) != 1 {
		t.Errorf("the console's own form: %d, calls %v\n%s", status, api.asked, page)
	}
	if status, _ := b.do("POST", s.URL+"/console/sign-in", url.Values{"key": {"aos_bob"}}, "Origin", "http://127.0.0.1:1"); status != 403 {
		t.Errorf("another site has signed the reader in: %d", status)
	}
}

// Whatever users, models and tools write is text: no markup, and nothing that can't be seen.
func TestConsole_HostileText(t *testing.T) {
	const evil = "</pre><script>alert(1)</script><img src=x onerror=alert(1)>\x1b[31m\u202etxt.exe\u2066\x00\x9b{{.}}\r%0d"
	api := newAPI()
	quoted := fmt.Sprintf("%q", evil)
	quoted = strings.NewReplacer(`\x1b`, `\u001b`, `\x00`, `\u0000`, `\x9b`, `\u009b`).Replace(quoted)
	api.add("tnt_red", "run_red", map[string]any{
		"agent_id": evil, "input": map[string]any{"type": "text", "text": evil}, "output": map[string]any{"type": "text", "text": evil}, "labels": map[string]string{evil: evil, "x": evil},
		"error": map[string]any{"code": evil, "message": evil}, "conversation_id": evil, "parent_run_id": evil, "placement": map[string]any{"organization": evil, "stack_id": evil},
		"children": []any{map[string]any{"run_id": evil, "agent_id": evil, "status": evil, "organization": evil}},
	},
		`model.requested {"model_ref":`+quoted+`}`,
		`model.completed {"model_ref":`+quoted+`,"status":"ok","output":{"message":{"content":`+quoted+`},"tool_calls":[{"tool_id":`+quoted+`}]},"error":{"code":"x","message":`+quoted+`}}`,
		`tool.call.decided {"tool_call_id":"c","decision":"deny","by":`+quoted+`,"reason":`+quoted+`}`,
		`tool.call.completed {"tool_call_id":"c","tool_id":`+quoted+`,"status":`+quoted+`,"output":{`+quoted+`:`+quoted+`}}`,
		`run.forwarded {"organization":`+quoted+`,"stack_id":`+quoted+`,"route_id":`+quoted+`}`,
		`unknown.kind {"x":`+quoted+`}`,
		`run.failed {"status":"failed","error":{"message":`+quoted+`}}`,
	)
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	field := regexp.MustCompile(`<input [^>]*>`) // they keep what they contain
	for _, path := range []string{
		"/runs", "/runs/run_red", "/runs/run_red/conversation", "/runs/run_red/events/2",
		"/runs?agent=" + url.QueryEscape(evil) + "&user=" + url.QueryEscape(evil) + "&since=" + url.QueryEscape(evil),
		"/runs/new?agent=" + url.QueryEscape(evil) + "&conversation=" + url.QueryEscape(evil),
	} {
		_, page := b.do("GET", s.URL+"/console"+path, nil)
		if !strings.Contains(page, "alert(1)") {
			t.Errorf("%s doesn't show the text at all", path)
		}
		if strings.Contains(page, "<script>alert") || strings.Contains(page, "<img src=x") || strings.ContainsAny(page, "\x1b\x00\u202e\u2066\r") || strings.Contains(field.ReplaceAllString(page, ""), "\u009b") {
			t.Errorf("%s has it as markup, or invisible characters:\n%q", path, page)
		}
	}
}

// Only browsers are led from / to the console: what programs get there stays as it is.
func TestConsole_Beside(t *testing.T) {
	s := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(418) }), "k")
	b := newBrowser(t)
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for _, c := range []struct {
		method, path, accept string
		want                 int
	}{
		{"GET", "/", "text/html,application/xhtml+xml", 302},
		{"GET", "/", "*/*", 418},
		{"GET", "/", "", 418},
		{"POST", "/", "text/html", 418},
		{"GET", "/console", "", 302},
		{"GET", "/consoles", "", 418},
		{"GET", "/v1/runs", "text/html", 418},
		{"GET", "/console/sign-in", "", 200},
		{"GET", "/console/runs", "", 303},
		{"GET", "/console/static/console.css", "", 200},
		{"GET", "/console/static/../console.go", "", 307},
		{"GET", "/console/static/x", "", 404},
	} {
		if status, _ := b.do(c.method, s.URL+c.path, nil, "Accept", c.accept); status != c.want {
			t.Errorf("%s %s, Accept %q: %d, want %d", c.method, c.path, c.accept, status, c.want)
		}
	}
}

// Runs that wait have a tab of their own, which says how many there are, and the list says for what.
func TestConsole_WaitingRuns(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_busy", map[string]any{"status": "running", "completed_at": nil})
	api.add("tnt_red", "run_asks", map[string]any{"status": "running", "completed_at": nil, "waiting": map[string]any{"for": "quota", "limit": "tool_calls_per_minute"}})
	s := serve(t, api, "k")
	b := newBrowser(t)
	if list := b.signIn(s.URL, "aos_ann"); !strings.Contains(list, `waiting <span class="count">1</span>`) || !strings.Contains(list, "run_busy") {
		t.Errorf("the list is\n%s", list)
	}
	if page := b.page(s.URL + "/console/runs?status=waiting"); strings.Contains(page, "run_busy") || !strings.Contains(page, "run_asks") || !strings.Contains(page, "tool_calls_per_minute") {
		t.Errorf("the runs that wait are\n%s", page)
	}
}

// A call that never got an outcome doesn't wait any more once its run has ended.
func TestConsole_EndedCalls(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_red", map[string]any{"status": "failed"}, `run.created {"status":"queued"}`,
		`run.waiting {"calls":[{"tool_call_id":"c1","tool_id":"tool.ask","needs":"answer"}]}`, `run.failed {"status":"failed","error":{"code":"timeout","message":"too late"}}`)
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	if page := b.page(s.URL + "/console/runs/run_red"); strings.Contains(page, `data-status="waiting"`) || !strings.Contains(page, `data-status="timeout"`) || strings.Count(page, `<p class="wrong">too late</p>`) != 1 {
		t.Errorf("the timeline is\n%s", page)
	}
}

// The runs that check a deployment are shown only to those who ask for them.
func TestConsole_Checks(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_probe", map[string]any{"labels": map[string]string{"agentos.validate": "20261125T041920Z"}})
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	if page := b.page(s.URL + "/console/runs"); strings.Contains(page, "run_probe") || !strings.Contains(page, "This list hides") {
		t.Errorf("the list is\n%s", page)
	}
	if page := b.page(s.URL + "/console/runs?checks=shown"); !strings.Contains(page, "run_probe") {
		t.Errorf("with checks it is\n%s", page)
	}
}

// The list goes on until there are runs to show, however many checks were made since.
func TestConsole_ManyChecks(t *testing.T) {
	const probe = `{"run_id":"run_probe","labels":{"agentos.validate":"x"}}`
	b, base := signedIn(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		runs, next := probe, `"c2"`
		switch r.URL.Query().Get("cursor") {
		case "c2":
			next = `"c3"`
		case "c3":
			runs, next = probe+`,{"run_id":"run_real","agent_id":"agt_a"}`, `"c4"`
		}
		fmt.Fprintf(w, `{"runs":[%s],"next_cursor":%s}`, runs, next)
	}))
	page := b.page(base + "/runs")
	if !strings.Contains(page, "run_real") || strings.Contains(page, "run_probe") ||
		!strings.Contains(page, "hides 3 test runs") || !strings.Contains(page, "cursor=c4") {
		t.Errorf("the list is\n%s", page)
	}
}

func TestConsole_LongForm(t *testing.T) {
	b, base := signedIn(t, of(nil))
	if status, page := b.do("POST", base+"/agents/new", url.Values{"text": {strings.Repeat("x", 3<<20)}}); status != 413 || !strings.Contains(page, "The form exceeds the size limit") {
		t.Errorf("a form of 3 MiB: %d\n%s", status, page)
	}
}

// A run's page says whom the run is for, and whether its cost includes that of the runs below it.
func TestConsole_RunFacts(t *testing.T) {
	api := newAPI()
	api.add("tnt_red", "run_alone", nil)
	api.add("tnt_red", "run_above", map[string]any{"context": map[string]any{"user_id": "ann"}, "total_usage": map[string]any{"cost_usd": 0.75}})
	s := serve(t, api, "k")
	b := newBrowser(t)
	b.signIn(s.URL, "aos_ann")
	if page := b.page(s.URL + "/console/runs/run_above"); !strings.Contains(page, `<a href="/console/runs?user=ann">ann</a>`) ||
		!strings.Contains(page, `$0.75 <span class="quiet">including child runs</span>`) {
		t.Errorf("the page is\n%s", page)
	}
	if page := b.page(s.URL + "/console/runs/run_alone"); strings.Contains(page, "<dt>User") ||
		strings.Contains(page, "including child runs") {
		t.Errorf("without a user and runs below, the page is\n%s", page)
	}
}
