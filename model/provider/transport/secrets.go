package transport

import (
	"slices"
	"sync"
)

const (
	// recentKeys is how many keys are remembered. A call can outlast the key that it was sent with.
	recentKeys = 4
	// minSecret is the length of the shortest header value that is treated as a secret. Removing
	// values such as "1" would make a server's messages unreadable.
	minSecret = 4
)

// sentKeys remembers the keys that a client has sent.
type sentKeys struct {
	mu       sync.Mutex
	recent   []string
	rejected string // a key that the server refused right after it was renewed
}

func (s *sentKeys) add(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Contains(s.recent, key) {
		s.recent = append(s.recent[max(len(s.recent)-recentKeys+1, 0):], key)
	}
}

// setRejected records that renewal didn't help; "" means that the server accepts a key again.
func (s *sentKeys) setRejected(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejected = key
}

func (s *sentKeys) refused(key string) *RefusedKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &RefusedKey{Key: key, Again: key == s.rejected}
}

// withoutSecrets removes what a server's message quotes of the keys and of the extra headers.
func (c *Client) withoutSecrets(text string) string {
	c.sent.mu.Lock()
	secrets := slices.Clone(c.sent.recent)
	c.sent.mu.Unlock()
	for _, values := range c.o.Header {
		for _, value := range values {
			if len(value) >= minSecret {
				secrets = append(secrets, value)
			}
		}
	}
	for _, secret := range secrets {
		text = withoutKey(text, secret)
	}
	return text
}
