package memory

import (
	"crypto/sha256"
	"fmt"
	"sync"
)

// maxUnfinished is how many texts' parts are kept on a node.
const maxUnfinished = 32

type digest = [sha256.Size]byte

// paidParts has the unit vectors of a long text's finished parts, by the digests of the parts.
type paidParts map[digest][]float32

// unfinished keeps the paid parts of texts whose embedding has failed midway. Otherwise each try would
// pay for them again, and a text with more parts than a rate limit allows would never be finished.
type unfinished struct {
	mu     sync.Mutex
	byText map[digest]paidParts
}

// digestOf identifies a text of a call. Parts of another tenant, model or generation don't count.
func (c embeddingCall) digestOf(text string) digest {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q %d %s", c.request.TenantID, c.request.Model, c.generation, text))
}

// take removes and returns the parts of a text, which may be none. u may be nil.
func (u *unfinished) take(text digest) paidParts {
	if u == nil {
		return paidParts{}
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	parts, ok := u.byText[text]
	if !ok {
		return paidParts{}
	}
	delete(u.byText, text)

	return parts
}

// keep stores the parts of a text, if need be in place of those of any other. u may be nil.
func (u *unfinished) keep(text digest, parts paidParts) {
	if u == nil || len(parts) == 0 {
		return
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	for other := range u.byText {
		if len(u.byText) < maxUnfinished {
			break
		}
		delete(u.byText, other)
	}

	if u.byText == nil {
		u.byText = map[digest]paidParts{}
	}
	u.byText[text] = parts
}
