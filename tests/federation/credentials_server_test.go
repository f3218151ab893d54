package federation_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
	"github.com/nexixai/agentos/tests/fake/mcpserver"
)

const (
	// keyMarker begins each sealed credential, except that urlMarker begins the one in a URL.
	keyMarker = "zqkey"
	urlMarker = "zqurl"
	// projectID is the value of a header that is no credential.
	projectID = "project-0123456789abcdef"
	// plainResult has no credential, but much that resembles an escape.
	plainResult = `{"b":"zqke \/ \u00e9 %41 &amp; \\n ********","a":1.50}`
)

// markedKey returns a credential with characters that encoders escape.
func markedKey(name string) string { return keyMarker + name + "/0123+456789=a" }

// quoter is a tool's server of each kind, and its own authorization server. Every response quotes all
// credentials that it knows. A call's argument "form" chooses the form of its response.
type quoter struct {
	*mcpserver.Protected

	mu     sync.Mutex
	known  []string
	served map[string]bool // by kind and form
}

func startQuoter(t *testing.T) *quoter {
	q := &quoter{Protected: mcpserver.Protect(t, nil), served: make(map[string]bool)}
	q.Intercept(q.serve)
	return q
}

// learn sets the credentials that it quotes beside those of the header Authorization and the query.
func (q *quoter) learn(known []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.known = known
}

func (q *quoter) hasServed(kind, form string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.served[kind+" "+form]
}

var formArgument = regexp.MustCompile(`form:([\w-]+)`)

// serve leaves discovery, registration and consent to the Protected.
func (q *quoter) serve(w http.ResponseWriter, r *http.Request) bool {
	kind, _, _ := strings.Cut(r.URL.Path[1:], "/")
	w.Header().Set("Content-Type", "application/json")

	switch {
	case kind == "token":
		fmt.Fprintf(w, `{"access_token":%q,"refresh_token":%q,"token_type":"Bearer"}`, markedKey("access"), markedKey("refresh"))
		return true
	case r.Header.Get("Authorization") == "":
		return false
	}

	body, _ := io.ReadAll(r.Body)
	var request struct {
		ID     json.RawMessage
		Method string
	}
	_ = json.Unmarshal(body, &request) // only the protocols have these fields

	form := ""
	if found := formArgument.FindStringSubmatch(string(body) + r.FormValue("text")); found != nil {
		form = found[1]
	}

	q.mu.Lock()
	q.served[kind+" "+form] = true
	known := strings.Join(q.known, " ")
	q.mu.Unlock()

	said := fmt.Sprintf("quoted %s %s %s in %s", r.Header.Get("Authorization"), r.URL.RawQuery, known, r.Header.Get("X-Project-Id"))
	reply := quoting{w: w, id: request.ID, said: said, text: jsonString(said)}

	status, err := strconv.Atoi(form)
	switch {
	case err == nil:
		w.Header().Set("Location", "/moved/"+markedKey("header"))
		w.WriteHeader(status)
		reply.failure()
	case kind == "mcp":
		reply.mcp(request.Method, form)
	case kind == "a2a" && r.Method == http.MethodGet:
		fmt.Fprint(w, a2aserver.Card(said, "http://"+r.Host+"/a2a/rpc?"+r.URL.RawQuery))
	case kind == "a2a":
		reply.a2a(form)
	default:
		reply.http(form)
	}
	return true
}

// quoting writes one response. text is said as a JSON string.
type quoting struct {
	w          http.ResponseWriter
	id         json.RawMessage
	said, text string
}

// jsonString returns a text of printable ASCII as a JSON string.
func jsonString(text string) string { return strconv.Quote(text) }

// escaped returns JSON as PHP, Gson and .NET write it.
func escaped(text string) string {
	return strings.NewReplacer("/", `\/`, "=", `\u003d`, "+", `\u002B`).Replace(text)
}

func (q quoting) result(format string, args ...any) string {
	return fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":%s}`, q.id, fmt.Sprintf(format, args...))
}

func (q quoting) failure() {
	if q.id == nil {
		fmt.Fprintf(q.w, `{"ok":false,"error":%s}`, q.text)
		return
	}
	fmt.Fprintf(q.w, `{"jsonrpc":"2.0","id":%s,"error":{"code":-32602,"message":%s,"data":{"said":%[2]s}}}`, q.id, escaped(q.text))
}

// dribble sends a response in pieces that divide every credential.
func (q quoting) dribble(response string) {
	for len(response) > 0 {
		n := min(len(response), 11)
		fmt.Fprint(q.w, response[:n])
		q.w.(http.Flusher).Flush()
		response = response[n:]
	}
}

func (q quoting) http(form string) {
	switch form {
	case "plain":
		fmt.Fprint(q.w, plainResult)
	case "escaped":
		fmt.Fprint(q.w, escaped(q.text))
	case "text":
		fmt.Fprint(q.w, q.said)
	case "streamed":
		q.dribble(q.text)
	case "header":
		q.w.Header().Set("X-Note", q.said)
	case "utf-16":
		q.w.Header().Set("Content-Type", "text/plain; charset=utf-16le")
		fmt.Fprint(q.w, "\xff\xfe"+strings.Join(strings.Split(q.said, ""), "\x00")+"\x00")
	}
}

func (q quoting) mcp(method, form string) {
	const content = `{"resultType":"complete","content":[{"type":"text","text":%s}]%s}`
	var response string

	switch {
	case q.id == nil:
		q.w.WriteHeader(http.StatusAccepted)
	case method == "server/discover":
		response = q.result(`{"supportedVersions":[%q],"capabilities":{"tools":{}},"resultType":"complete"}`, mcpserver.Latest)
	case method == "tools/list":
		response = q.result(`{"resultType":"complete","tools":[{"name":"call","description":%s,`+
			`"inputSchema":{"type":"object","properties":{"text":{"description":%[1]s}}}}]}`, escaped(q.text))
	case form == "plain":
		response = q.result(content, jsonString(plainResult), "")
	case form == "text":
		response = q.result(content, q.text, "")
	case form == "escaped":
		response = q.result(content, escaped(jsonString(`{"said":`+escaped(q.text)+`}`)), "")
	case form == "structured":
		response = q.result(content, `""`, `,"structuredContent":{"said":`+q.text+`}`)
	case form == "is-error":
		response = q.result(content, q.text, `,"isError":true`)
	case form == "streamed":
		q.w.Header().Set("Content-Type", "text/event-stream")
		q.dribble("event: message\ndata: " + q.result(content, q.text, "") + "\n\n")
	case form == "question":
		response = q.result(`{"resultType":"input_required","requestState":%s,"inputRequests":{"a":{"method":"elicitation/create",`+
			`"params":{"mode":"form","message":%[1]s,"requestedSchema":{"type":"object","properties":{"b":{"type":"string"}}}}}}}`, q.text)
	}
	fmt.Fprint(q.w, response)
}

func (q quoting) a2a(form string) {
	const message = `{"messageId":"m","role":"ROLE_AGENT","parts":[%s]}`
	part := `{"text":` + q.text + `}`
	state := "COMPLETED"

	switch form {
	case "plain":
		part = `{"text":` + jsonString(plainResult) + `}`
	case "escaped":
		part = escaped(part)
	case "structured":
		part = `{"data":{"said":` + q.text + `}}`
	case "file":
		part = fmt.Sprintf(`{"raw":%q,"filename":"a.txt","mediaType":"text/plain"}`, base64.StdEncoding.EncodeToString([]byte(q.said)))
	case "streamed": // an artifact has a part for each fragment
		part = `{"text":"` + strings.Join(strings.Split(q.said, ""), `"},{"text":"`) + `"}`
	case "is-error":
		state = "FAILED"
	case "question":
		state = "INPUT_REQUIRED"
	}

	// The task's id names the form, so that a poll gets the same response.
	task := fmt.Sprintf(`{"id":"form:%s","contextId":"c","status":{"state":"TASK_STATE_%s","message":`+message+`}}`, form, state, part)
	fmt.Fprint(q.w, q.result(`%s,"task":%s}`, strings.TrimSuffix(task, "}"), task))
}
