package conformance_test

import (
	"encoding/json"
	"net/http/httptest"

	"github.com/nexixai/agentos/tests/s3server"
)

// fileBucketSamples set a bucket, and remove it afterwards. A move would keep it in use for good, so
// that is tried without one.
func fileBucketSamples() map[string]sample {
	const path = "/v1/admin/file-bucket"
	withBucket := func(put bool) sample {
		return root(func(w *world) (r request) {
			server := httptest.NewServer(new(s3server.Bucket))
			body := json.RawMessage(s3server.Settings(server.URL))
			w.Root.Do(w.t, "PUT", path, body)
			w.after = append(w.after, func() { _, _ = w.Root.Try(w.t.Context(), "DELETE", path, nil); server.Close() })
			if put {
				r.body = body
			}
			return r
		})
	}
	return map[string]sample{
		"GET " + path:            withBucket(false),
		"PUT " + path:            withBucket(true),
		"DELETE " + path:         withBucket(false),
		"POST " + path + ":move": expect(404, root(nothing)),
	}
}
