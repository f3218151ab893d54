package conformance_test

import (
	"encoding/json"
	"net/http/httptest"

	"github.com/nexixai/agentos/tests/fake/s3server"
)

// fileBucketSamples set a bucket, and remove it afterwards. A move would keep it in use for good, so
// that is tried without one.
func fileBucketSamples() map[string]sample {
	const path = "/v1/admin/file-bucket"
	withBucket := func(send func(settings json.RawMessage) any) sample {
		return root(func(w *world) (r request) {
			server := httptest.NewServer(new(s3server.Bucket))
			body := json.RawMessage(s3server.Settings(server.URL))
			w.Root.Do(w.t, "PUT", path, body)
			w.after = append(w.after, func() { _, _ = w.Root.Try(w.t.Context(), "DELETE", path, nil); server.Close() })
			if send != nil {
				r.body = send(body)
			}
			return r
		})
	}
	return map[string]sample{
		"GET " + path:             withBucket(nil),
		"PUT " + path:             withBucket(func(settings json.RawMessage) any { return settings }),
		"POST " + path + ":prune": withBucket(func(json.RawMessage) any { return json.RawMessage(`{"older_than_seconds":0}`) }),
		"DELETE " + path:          withBucket(nil),
		"POST " + path + ":move":  expect(404, root(nothing)),
	}
}
