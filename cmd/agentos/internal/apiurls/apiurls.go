// Package apiurls handles a list of URLs of one cluster's members, as in --api-url.
package apiurls

import (
	"context"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/retry"
)

// probeDelay is the head start that each member has over the next.
const probeDelay = 250 * time.Millisecond

// urlSeparator matches a comma between URLs, but none in a path.
var urlSeparator = regexp.MustCompile(`\s*,\s*((?i)https?://)`)

// Split returns the members' URLs in the value of --api-url.
func Split(list string) []string {
	return strings.Split(urlSeparator.ReplaceAllString(list, "\n$1"), "\n")
}

// ReadyFirst moves the first member that is ready to the front, or else one that responds. A write
// must not go to a member that hangs or has no quorum, because it couldn't be repeated at another.
func ReadyFirst(urls []string, o client.Options, timeout time.Duration) []string {
	if len(urls) == 1 {
		return urls
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	ready, responds := make([]bool, len(urls)), make([]bool, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		failed := make(chan struct{})
		wg.Go(func() {
			defer close(failed)
			c, err := client.New(client.Options{BaseURL: u, RootCAs: o.RootCAs, ServerNames: o.ServerNames, Retries: -1})
			if err != nil {
				return
			}
			defer c.Close()
			a, err := c.Do(ctx, client.Request{Method: http.MethodGet, Path: "/readyz"})
			ready[i] = err == nil
			responds[i] = a != nil
			if ready[i] {
				cancel()
			}
		})

		retry.Wait(ctx, failed, probeDelay)
		if ctx.Err() != nil {
			break
		}
	}
	wg.Wait()
	best := slices.Index(ready, true)
	if best < 0 {
		best = max(slices.Index(responds, true), 0)
	}
	return slices.Concat(urls[best:], urls[:best])
}
