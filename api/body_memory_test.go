package api_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/tenancy"
)

// chatWithValues returns a valid chat request with this many more JSON values, in an ignored field.
func chatWithValues(count int) string {
	return `{"more":[` + strings.Repeat("0,", count-1) + `0],` + chat[1:]
}

// A body counts by its values too. An idle node serves it however many it has, and a tenant that has
// used up its share leaves room for the others.
func TestServer_BodyValues(t *testing.T) {
	t.Parallel()
	const pool = 8 << 20
	w := newWorld(t, func(o *api.Options) {
		o.BodyMemory = pool
		o.MediumBodyMemory = pool
	})
	busyKey, _ := w.key("tnt_a", tenancy.RoleTenantUser)
	otherKey, _ := w.key("tnt_b", tenancy.RoleTenantUser)
	post := func(key, body string) request {
		return request{method: "POST", path: "/v1/chat/completions", key: key, body: body}
	}
	w.want(200, post(busyKey, chatWithValues(400_000))) // it weighs more than the whole pool

	_, err := w.server.ReserveBody("tnt_a", pool)
	w.must(err)
	w.want(200, post(busyKey, chatWithValues(400_000))) // as the call that a form of the console makes

	release, err := w.server.ReserveBody("tnt_a", pool)
	w.must(err)
	if _, err := w.server.ReserveBody("tnt_a", 2<<20); err == nil {
		t.Error("a tenant has reserved more than its share")
	}

	dense := chatWithValues(15_000) // 30 KB, which is too short to count by its length
	if a := w.refuse(429, "rate_limited", post(busyKey, dense)); a.Header.Get("Retry-After") == "" {
		t.Error("429 without Retry-After")
	}
	w.want(200, post(otherKey, dense))
	w.want(200, post(busyKey, chatWithValues(100)))
	w.want(200, post(busyKey, `{"more":"`+strings.Repeat("{},", 15_000)+`",`+chat[1:])) // a text has no values

	release()
	w.want(200, post(busyKey, dense))
}
