package cli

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

const (
	// defaultProbeTimeout is how long a command looks for a member that is ready.
	defaultProbeTimeout = 3 * time.Second
	// probeDelay is the head start that each member has over the next.
	probeDelay = 250 * time.Millisecond
)

// urlSeparator matches a comma between URLs, but none in a path.
var urlSeparator = regexp.MustCompile(`\s*,\s*((?i)https?://)`)

// splitURLs returns the members' URLs in the value of --api-url.
func splitURLs(list string) []string {
	return strings.Split(urlSeparator.ReplaceAllString(list, "\n$1"), "\n")
}

// readyFirst moves the first member that is ready to the front, or else one that responds. A write
// must not go to a member that hangs or has no quorum, because it couldn't be repeated at another.
func readyFirst(urls []string, o client.Options, timeout time.Duration) []string {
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
			if ready[i], responds[i] = err == nil, a != nil; ready[i] {
				cancel()
			}
		})
		if retry.Wait(ctx, failed, probeDelay); ctx.Err() != nil {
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
