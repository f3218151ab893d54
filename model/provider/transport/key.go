package transport

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/nexixai/agentos/internal/mask"
	"github.com/nexixai/agentos/internal/textfile"
)

// Key returns a backend's key, "" if it needs none. It is called concurrently: for every request,
// and once more with refused set if the server refuses the key.
type Key func(ctx context.Context, refused *RefusedKey) (string, error)

// RefusedKey is a key that a server has refused.
type RefusedKey struct {
	Key string
	// Again means that the last renewal didn't help: the server has refused its result too.
	Again bool
}

// FixedKey returns a Key that never changes.
func FixedKey(key string) Key {
	return func(context.Context, *RefusedKey) (string, error) { return key, nil }
}

// KeyFile returns a Key that is read from a file, and again when the file changes; the path "" means no key.
func KeyFile(path string) Key {
	if path == "" {
		return FixedKey("")
	}
	return (&keyFile{path: path}).read
}

type keyFile struct {
	path string

	mu   sync.Mutex
	key  string
	size int64
	mod  time.Time
}

func (f *keyFile) read(_ context.Context, refused *RefusedKey) (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := os.Stat(f.path)
	if err != nil {
		return "", fmt.Errorf("failed to read the API key file: %w", err)
	}
	if refused == nil && f.key != "" && info.Size() == f.size && info.ModTime().Equal(f.mod) {
		return f.key, nil
	}
	key, err := textfile.ReadKey(f.path)
	if err != nil {
		return "", fmt.Errorf("failed to read the API key file: %w", err)
	}
	f.key, f.size, f.mod = key, info.Size(), info.ModTime()
	return key, nil
}

// quoted is the length from which a text that a key contains is taken for a quotation of it.
const quoted = 6

// withoutKey returns text without what a server quotes of the key: the whole, a longer piece, its beginning or end, or a form with
// asterisks or dots in the place of the rest.
func withoutKey(text, key string) string {
	if key == "" {
		return text
	}
	text = strings.ReplaceAll(text, key, "…")
	return eachWord(text, func(word string) string {
		bare := strings.Trim(word, `"'.,:;()[]`+"`")
		masked := strings.Contains(bare, "**") || strings.Contains(bare, "...") || strings.Contains(bare, "…")
		end := len(bare) >= 4 && (strings.HasPrefix(key, bare) || strings.HasSuffix(key, bare))
		if masked || end || sharesPiece(bare, key) {
			return "…"
		}
		return word
	})
}

func sharesPiece(word, key string) bool {
	for i := 0; i+quoted <= len(word); i++ {
		if strings.Contains(key, word[i:i+quoted]) {
			return true
		}
	}
	return false
}

// eachWord replaces the words of a text and leaves the spaces between them.
func eachWord(text string, replace func(string) string) string {
	var b strings.Builder
	for text != "" {
		at := strings.IndexAny(text, " \t\r\n")
		if at < 0 {
			at = len(text)
		}
		if at > 0 {
			b.WriteString(replace(text[:at]))
		}
		if text = text[at:]; text != "" {
			_, size := utf8.DecodeRuneInString(text)
			b.WriteString(text[:size])
			text = text[size:]
		}
	}
	return b.String()
}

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

// withoutSecrets removes what a server's message quotes of the keys, the extra headers and the extra bodies.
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
	return mask.Text(text, c.private...)
}
