package api_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tests/form"
)

func smallPools(o *api.Options) {
	o.BodyMemory = 16 << 20
	o.MediumBodyMemory = 16 << 20
}

func chatWithText(text string) string {
	return fmt.Sprintf(`{"model":"tier:fast","max_tokens":1,"messages":[{"role":"user","content":%q}]}`, text)
}

// beginUpload sends the headers of a chat request.
func (w *world) beginUpload(client *http.Client, key string, length int) net.Conn {
	w.t.Helper()
	conn, err := client.Transport.(*based).inner.DialContext(w.t.Context(), "", "")
	w.must(err)
	w.t.Cleanup(func() { _ = conn.Close() })

	const head = "POST /v1/chat/completions HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n"
	_, err = fmt.Fprintf(conn, head, key, length)
	w.must(err)
	return conn
}

// Two senders' stalled uploads must leave room for a third, and end soon.
func TestServer_StalledUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, smallPools)
		client := w.serve(false)
		root, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
		w.want(201, request{
			method: "POST", path: "/v1/admin/tenants", key: root, body: `{"tenant_create":{"tenant_id":"tnt_c","name":"n"}}`,
		})

		var key string
		for _, tenantID := range []string{"tnt_a", "tnt_b"} {
			key, _ = w.key(tenantID, tenancy.RoleTenantUser)
			for range 13 {
				_, err := io.WriteString(w.beginUpload(client, key, 1<<20-1), strings.Repeat(" ", 70_000))
				w.must(err)
				synctest.Wait()
			}
		}

		post := request{method: "POST", path: "/v1/chat/completions", key: key, body: chatWithText(strings.Repeat("a", 300<<10))}
		w.refuse(429, "rate_limited", post)
		other := post
		other.key, _ = w.key("tnt_c", tenancy.RoleTenantUser)
		w.want(200, other)

		<-time.After(31 * time.Second)
		w.want(200, post)
	})
}

// An upload that keeps arriving gets the time that it needs.
func TestServer_SlowUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, nil)
		key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
		body := strings.NewReader(chatWithText(strings.Repeat("a", 1<<20)))
		conn := w.beginUpload(w.serve(false), key, body.Len())
		for body.Len() > 0 {
			<-time.After(time.Second)
			_, err := io.Copy(conn, io.LimitReader(body, 4<<10))
			w.must(err)
		}

		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		w.must(err)
		if a := w.check(request{}, resp); a.StatusCode != 200 {
			t.Errorf("got %d %.300s, want 200", a.StatusCode, a.raw)
		}
	})
}

// Responses that nobody reads use up their tenant's share, and no more than that.
func TestServer_UnreadResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, func(o *api.Options) { o.MediumBodyMemory = 1 << 20 })
		client := w.serve(false)
		put := request{method: "PUT", path: "/v1/memory/notes/large", body: `{"value":"` + strings.Repeat("x", 180<<10) + `"}`}
		get := request{method: "GET", path: put.path}
		otherGet := get
		otherGet.key, _ = w.key("tnt_b", tenancy.RoleTenantUser)
		get.key, _ = w.key("tnt_a", tenancy.RoleTenantUser)
		for _, put.key = range []string{get.key, otherGet.key} {
			w.want(201, put)
		}

		var unread []io.Closer
		for range 4 {
			r, err := http.NewRequestWithContext(t.Context(), "GET", get.path, nil)
			w.must(err)
			r.Header.Set("Authorization", "Bearer "+get.key)
			resp, err := client.Do(r)
			w.must(err)
			unread = append(unread, resp.Body)
		}

		w.refuse(429, "rate_limited", get)
		w.want(200, request{method: "GET", path: "/v1/memory/notes/k", key: get.key})
		w.want(200, otherGet)

		for _, body := range unread {
			w.must(body.Close())
		}
		synctest.Wait()
		w.want(200, get)
	})
}

// Every call that redacts must stop at too many matches, whatever the ruleset does with them. It doesn't
// run in parallel, because it measures allocations.
func TestServer_ManyMatches(t *testing.T) {
	form.RequireReliablePools(t)
	w := newWorld(t, nil)
	key, _ := w.key("tnt_a", tenancy.RoleTenantAdmin)
	addresses := strings.Repeat("a@b.co ", 140_000)
	messages := `[` + strings.Repeat(`{"role":"user","content":"`+addresses+`"},`, 3) + `{"role":"user","content":"x"}]`
	toolResult := func(result string) string {
		return `{"model":"tier:fast","messages":[{"role":"assistant","tool_calls":[{"id":"c","type":"function",` +
			fmt.Sprintf(`"function":{"name":"f","arguments":"{}"}}]},{"role":"tool","tool_call_id":"c","content":%q}]}`, result)
	}
	refuses := func(path, body string) {
		t.Helper()
		var a *answer
		used := allocatedMiB(func() { a = w.do(request{method: "POST", path: path, key: key, body: body}) })
		if a.StatusCode != 400 || !strings.Contains(string(a.raw), "at most 100000 values") || used > 160 {
			t.Errorf("%s: got %d %.300s and %d MiB, want a refusal within 160 MiB", path, a.StatusCode, a.raw, used)
		}
	}

	refuses("/v1/chat/completions", `{"model":"tier:fast","messages":`+messages+`}`)
	refuses("/v1/messages/count_tokens", `{"model":"tier:fast","messages":`+messages+`}`)
	refuses("/v1/embeddings", `{"model":"builtin/embed","input":"`+addresses+`"}`)
	refuses("/v1/policy:check", `{"policy_check":{"content":{"type":"text","text":"`+addresses+`"}}}`)
	longName := strings.Repeat("n", 100_000) // the path of each match has it
	refuses("/v1/chat/completions", toolResult(`{"`+longName+`":[`+strings.Repeat(`"a@b.co",`, 10_000)+`0]}`))

	w.want(200, request{method: "PATCH", path: "/v1/admin/tenants/tnt_a", key: key, body: `{"tenant_update":{"default_policy_id":"pol_reversible"}}`})
	refuses("/v1/chat/completions", `{"model":"tier:fast","messages":`+messages+`}`)
	refuses("/v1/chat/completions", chatWithText("a@b.co "+strings.Repeat("a@b.co", 400_000))) // a known value
}

// Matches count towards the pools, although their body is too short to count.
func TestServer_MatchesAreReserved(t *testing.T) {
	t.Parallel()
	w := newWorld(t, smallPools)
	key, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	post := request{method: "POST", path: "/v1/chat/completions", key: key, body: chatWithText(strings.Repeat("a@b.co ", 8_000))}
	w.want(200, post)

	for range 2 {
		_, err := w.server.ReserveBody("tnt_a", 16<<20)
		w.must(err)
	}
	w.refuse(429, "rate_limited", post)
	post.body = chatWithText(strings.Repeat("a word ", 8_000))
	w.want(200, post)
}
