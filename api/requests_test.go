package api_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
)

// answer is a response.
type answer struct {
	*http.Response
	raw  []byte
	body map[string]any
}

func (a *answer) code() string {
	e, _ := a.body["error"].(map[string]any)
	code, _ := e["code"].(string)
	return code
}

func (a *answer) field() any {
	e, _ := a.body["error"].(map[string]any)
	details, _ := e["details"].(map[string]any)
	return details["field"]
}

// request is a request to send; fields that aren't needed stay zero.
type request struct {
	method, path, key, body string
	header                  http.Header
	reader                  io.Reader // instead of body, of unknown length
}

// do calls the public listener without a network, and checks what every response has to fulfil.
func (w *world) do(q request) *answer {
	w.t.Helper()
	body := q.reader
	if body == nil {
		body = strings.NewReader(q.body)
	}
	r := httptest.NewRequest(q.method, q.path, body)
	r.ContentLength = int64(len(q.body))
	if q.reader != nil {
		r.ContentLength = -1
	}
	r.Header.Set("Content-Type", "application/json")
	for name, values := range q.header {
		r.Header[name] = values
	}
	if q.key != "" {
		r.Header.Set("Authorization", "Bearer "+q.key)
	}
	rec := httptest.NewRecorder()
	w.server.Handler().ServeHTTP(rec, r)
	return w.check(q, rec.Result())
}

// check reads a response, and checks what the API guarantees for all of them.
func (w *world) check(q request, resp *http.Response) *answer {
	w.t.Helper()
	a := &answer{Response: resp}
	var err error
	if a.raw, err = io.ReadAll(resp.Body); err != nil {
		w.t.Errorf("%s %s: %v", q.method, q.path, err)
	}
	for _, name := range []string{"X-Request-Id", "X-Correlation-Id", "X-Agentos-Index"} {
		if resp.Header.Get(name) == "" {
			w.t.Errorf("%s %s: %d without %s", q.method, q.path, resp.StatusCode, name)
		}
	}
	kind := resp.Header.Get("Content-Type")
	if !strings.HasSuffix(kind, "json") || len(a.raw) == 0 {
		return a
	}
	d := json.NewDecoder(bytes.NewReader(a.raw))
	d.UseNumber()
	if err := d.Decode(&a.body); err != nil {
		w.t.Errorf("%s %s: %v in %s", q.method, q.path, err, a.raw)
	}
	if a.body["jsonrpc"] != nil || a.body["supportedInterfaces"] != nil || a.body["authorization_servers"] != nil {
		return a // the format is that of the Agent2Agent protocol, or of MCP
	}
	if a.body["correlation_id"] != resp.Header.Get("X-Correlation-Id") {
		w.t.Errorf("%s %s: correlation_id %v, header %q", q.method, q.path, a.body["correlation_id"], resp.Header.Get("X-Correlation-Id"))
	}
	if tenantID := resp.Header.Get("X-Tenant-Id"); tenantID != "" && a.body["tenant_id"] != tenantID {
		w.t.Errorf("%s %s: tenant_id %v, header %q", q.method, q.path, a.body["tenant_id"], tenantID)
	}
	if resp.StatusCode >= 400 && kind == "application/json" {
		e, _ := a.body["error"].(map[string]any)
		message, _ := e["message"].(string)
		_, details := e["details"].(map[string]any)
		_, retryable := e["retryable"].(bool)
		if a.code() == "" || message == "" || !details || !retryable {
			w.t.Errorf("%s %s: %d with the error %s", q.method, q.path, resp.StatusCode, a.raw)
		}
	}
	return a
}

// refuse sends a request and expects an error.
func (w *world) refuse(status int, code string, q request) *answer {
	w.t.Helper()
	a := w.do(q)
	if a.StatusCode != status || a.code() != code {
		w.t.Errorf("%s %s: %d %s, want %d %s", q.method, q.path, a.StatusCode, a.raw, status, code)
	}
	return a
}

// want sends a request and expects this status.
func (w *world) want(status int, q request) *answer {
	w.t.Helper()
	a := w.do(q)
	if a.StatusCode != status {
		w.t.Errorf("%s %s: %d %s, want %d", q.method, q.path, a.StatusCode, a.raw, status)
	}
	return a
}
