package a2a_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/internal/fault"
)

// responder is an a2a.Doer that opens no connection.
type responder func(request string) (status int, body string)

func (r responder) Do(request *http.Request) (*http.Response, error) {
	text := request.URL.Path
	if request.Body != nil {
		body, _ := io.ReadAll(request.Body)
		text += " " + string(body)
	}
	status, body := r(text)
	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{StatusCode: status, Header: header, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func optionsOf(r responder) a2a.Options {
	return a2a.Options{URL: home, Client: r, Quote: func(text []byte) string { return fmt.Sprintf("%.100s", text) }}
}

func clientOf(binding, version string, r responder) *a2a.Client {
	o := optionsOf(r)
	o.HideWork = true
	return a2a.New(o, &a2a.Card{URL: home + "/rpc", Binding: binding, ProtocolVersion: version})
}

const (
	newTask = `{"id":"t","status":{"state":"TASK_STATE_COMPLETED"},"artifacts":[null,{"parts":[null,{"text":"a"},{"text":"b"}]}]}`
	oldTask = `{"kind":"task","id":"t","status":{"state":"completed","timestamp":"2026-01-01T10:00:00.123456"},` +
		`"history":[{"role":"agent","parts":[{"kind":"text","text":"ab"}]}]}`
)

// Cards often name another version than their agents speak.
func TestClient_WrongVersionInCard(t *testing.T) {
	for claimed, speaks := range map[string][2]string{"1.0": {"tasks/get", oldTask}, "0.3": {"GetTask", newTask}} {
		task, err := clientOf("JSONRPC", claimed, func(request string) (int, string) {
			if strings.Contains(request, speaks[0]) {
				return 200, `{"jsonrpc":"2.0","id":"1","result":` + speaks[1] + "}"
			}
			return 400, `{"jsonrpc":"2.0","id":null,"error":{"code":-32601,"message":"Method not found"}}`
		}).Get(t.Context(), "t")
		if err != nil || task.State != a2a.Completed || task.Result.Text != "ab" {
			t.Errorf("card of %s: %+v, %v", claimed, task, err)
		}
	}
}

// acceptRecorder is a responder that records the header Accept.
type acceptRecorder struct {
	responder
	accept string
}

func (r *acceptRecorder) Do(request *http.Request) (*http.Response, error) {
	r.accept = request.Header.Get("Accept")
	return r.responder.Do(request)
}

// LangGraph refuses every message that doesn't accept JSON.
func TestClient_Accept(t *testing.T) {
	for want, headers := range map[string]map[string]string{"application/json": nil, "*/*": {"accept": "*/*"}} {
		for _, version := range []string{"1.0", "0.3"} {
			recorder := &acceptRecorder{responder: func(string) (int, string) { return 500, "" }}
			o := optionsOf(nil)
			o.Client = recorder
			o.Headers = headers

			card := &a2a.Card{URL: home + "/rpc", Binding: "JSONRPC", ProtocolVersion: version}
			_, _ = a2a.New(o, card).Send(t.Context(), a2a.Message{Text: "hello"}) // only the request matters
			if recorder.accept != want {
				t.Errorf("version %s: got Accept %q, want %q", version, recorder.accept, want)
			}
		}
	}
}

func TestClient_Errors(t *testing.T) {
	for _, c := range []struct {
		binding string
		status  int
		body    string
		code    fault.Code
		bad     bool
	}{
		{"JSONRPC", 500, `{"jsonrpc":"2.0","error":{"code":-32001}}`, fault.NotFound, false},
		{"JSONRPC", 200, `{"jsonrpc":"2.0","error":{"code":-32603}}`, fault.Unavailable, false},
		{"JSONRPC", 502, "<html>", fault.Unavailable, false},
		{"JSONRPC", 429, "", fault.RateLimited, false},
		{"JSONRPC", 401, "", fault.InvalidRequest, false},
		{"JSONRPC", 200, `{"error":{"code":-32602,"data":[null]}}`, fault.Unavailable, true},
		{"JSONRPC", 200, "<html>", fault.Unavailable, true},
		{"JSONRPC", 200, `{"result":null}`, fault.Unavailable, true},
		{"JSONRPC", 200, strings.Repeat(" ", 12<<20) + `{"result":` + newTask + "}", fault.Unavailable, true},
		{"HTTP+JSON", 200, `{"id":"../../admin","status":{}}`, fault.Unavailable, true},
		{"HTTP+JSON", 404, `{"error":{"details":[{"@type":"type.googleapis.com/google.rpc.ErrorInfo",` +
			`"reason":"TASK_NOT_FOUND","domain":"a2a-protocol.org"}]}}`, fault.NotFound, false},
	} {
		_, err := clientOf(c.binding, "1.0", func(string) (int, string) { return c.status, c.body }).Get(t.Context(), "t")
		if fault.CodeOf(err) != c.code || errors.Is(err, a2a.ErrBadResponse) != c.bad {
			t.Errorf("%d %.80s: %v", c.status, c.body, err)
		}
	}
}

func TestFetchCard_FormerPath(t *testing.T) {
	card, err := a2a.FetchCard(t.Context(), optionsOf(func(request string) (int, string) {
		if request != "/.well-known/agent.json" {
			return 404, ""
		}
		return 200, canonical
	}))
	if err != nil || card.Name != "Travel" {
		t.Errorf("%+v, %v", card, err)
	}
}

// Clouds serve cards at paths that don't end in .json. Whatever else is at the URL doesn't hide why
// the well-known path had no card.
func TestFetchCard_AsGiven(t *testing.T) {
	const card = `{"name":"hosted","url":"` + home + `/rpc"}`
	for name, c := range map[string]struct {
		wellKnown, given int
		body, want       string
	}{
		"after 404":        {404, 200, card, "hosted"},
		"after 400":        {400, 200, card, "hosted"},
		"after 403":        {403, 200, card, "hosted"},
		"not after 503":    {503, 200, card, "status 503"},
		"a web page":       {404, 200, "<html>", "There is no A2A agent card"},
		"an endpoint":      {404, 405, "", "There is no A2A agent card"},
		"wrong key":        {404, 401, "", "refused the credentials"},
		"only a known 401": {401, 404, "", "refused the credentials"},
		"an outage":        {404, 503, "", "status 503"},
	} {
		o := optionsOf(func(path string) (int, string) {
			if path == "/agentCard/v1.0" {
				return c.given, c.body
			}
			return c.wellKnown, ""
		})
		o.URL = home + "/agentCard/v1.0"

		found, err := a2a.FetchCard(t.Context(), o)
		if got := fmt.Sprint(found, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %q in it", name, got, c.want)
		}
	}
}

func TestFetchCard_Missing(t *testing.T) {
	_, err := a2a.FetchCard(t.Context(), optionsOf(func(string) (int, string) { return 404, "" }))
	if _, host, _ := strings.Cut(home, "://"); !strings.Contains(fmt.Sprint(err), host+"/.well-known/agent-card.json") {
		t.Error(err)
	}
}

// FuzzResponse checks that any response ends in a usable task or an error with a code. A panic would
// end the leader's process.
func FuzzResponse(f *testing.F) {
	for _, result := range []string{newTask, oldTask, `{"task":` + newTask + "}", `{"message":{"parts":[{"raw":"aGk="}]}}`} {
		f.Add(200, `{"result":`+result+"}")
	}
	f.Add(200, `{"result":{"id":"t","status":{"state":"TASK_STATE_INPUT_REQUIRED","message":{"parts":[null,`+
		`{"data":{"id":"c","name":"adk_request_confirmation","args":[]},"metadata":{"adk_type":"function_call"}},`+
		`{"data":{"interrupts":[null,{"interruptId":"i"}]},"metadata":{"adk_type":null,"adk_thought":{}}}]}}}}`)
	f.Add(400, `{"jsonrpc":"2.0","error":{"code":-32602,"data":[null]}}`)
	f.Add(400, `{"error":{"details":[null,{}]}}`)
	f.Fuzz(func(t *testing.T, status int, body string) {
		for _, at := range [][2]string{{"JSONRPC", "1.0"}, {"JSONRPC", "0.3"}, {"HTTP+JSON", "1.0"}} {
			c := clientOf(at[0], at[1], func(string) (int, string) { return status, body })
			check := func(task *a2a.Task, err error) {
				if fault.Is(err, fault.Internal) || err == nil && task.ID == "" && !task.State.Final() {
					t.Fatalf("%v: %+v, %v", at, task, err)
				}
			}
			check(c.Send(t.Context(), a2a.Message{ID: "m"}))
			check(c.Get(t.Context(), "t"))
		}
	})
}

// fasta2a's timestamps have no zone, which the SDK rejects.
func TestClient_Timestamps(t *testing.T) {
	for _, timestamp := range []string{`"2026-01-01T10:00:00.123456"`, `""`, `1767261600`} {
		task := `{"id":"t","status":{"state":"TASK_STATE_COMPLETED","timestamp":` + timestamp + `},` +
			`"artifacts":[{"parts":[{"data":{"status":{"timestamp":1}}}]}]}`
		for binding, envelope := range map[string]string{"JSONRPC": `{"result":%s}`, "HTTP+JSON": "%s"} {
			c := clientOf(binding, "1.0", func(request string) (int, string) {
				if strings.Contains(request, "messageId") {
					return 200, fmt.Sprintf(envelope, `{"task":`+task+"}")
				}
				return 200, fmt.Sprintf(envelope, task)
			})
			check := func(got *a2a.Task, err error) {
				if err != nil || fmt.Sprintf("%s", got.Result.Data) != `[{"status":{"timestamp":1}}]` {
					t.Errorf("%s with %s: got %+v and %v, want the task with its data", binding, timestamp, got, err)
				}
			}

			check(c.Send(t.Context(), a2a.Message{ID: "m"}))
			check(c.Get(t.Context(), "t"))
		}
	}
}

// TestClient_Numbers checks each place of a data part, in each binding of version 1.0.
func TestClient_Numbers(t *testing.T) {
	const data = `{"order":1234567890123456789,"share":0.10000000000000000001,"whole":42.0}`
	const parts = `"parts":[null,{"text":"a"},{"data":` + data + `}]`
	const message = `{"role":"ROLE_AGENT",` + parts + `}`
	const task = `{"task":{"id":"t","status":{"state":"TASK_STATE_COMPLETED"`

	for _, result := range []string{
		`{"message":` + message + `}`,
		task + `},"artifacts":[null,{` + parts + `}]}}`,
		task + `,"message":` + message + `}}}`,
		task + `},"history":[null,` + message + `]}}`,
	} {
		for binding, body := range map[string]string{"HTTP+JSON": result, "JSONRPC": `{"jsonrpc":"2.0","id":"1","result":` + result + "}"} {
			client := clientOf(binding, "1.0", func(string) (int, string) { return 200, body })
			got, err := client.Send(t.Context(), a2a.Message{ID: "m", Text: "a"})
			if err != nil || fmt.Sprintf("%s", got.Result.Data) != "["+data+"]" {
				t.Errorf("%s: got %+v and %v, want %s", body, got, err, data)
			}
		}
	}
}

// urlRecorder is a responder that records the latest URL.
type urlRecorder struct {
	responder
	url string
}

func (r *urlRecorder) Do(request *http.Request) (*http.Response, error) {
	r.url = request.URL.String()
	return r.responder.Do(request)
}

// TestClient_ListenAddress checks that a call goes to the configured host if the card names a listen address.
func TestClient_ListenAddress(t *testing.T) {
	recorder := &urlRecorder{responder: func(string) (int, string) { return 200, `{"jsonrpc":"2.0","id":"1","result":` + newTask + "}" }}
	o := optionsOf(nil)
	o.Client = recorder

	card, err := a2a.DecodeCard([]byte(`{"name":"A","supportedInterfaces":[`+
		`{"url":"http://0.0.0.0:8001/invoke","protocolBinding":"JSONRPC","protocolVersion":"1.0"}]}`), o)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a2a.New(o, card).Get(t.Context(), "t"); err != nil || recorder.url != home+"/invoke" {
		t.Errorf("got %v at %s, want a call of %s/invoke", err, recorder.url, home)
	}
}
