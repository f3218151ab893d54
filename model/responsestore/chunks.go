package responsestore

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
	"github.com/nexixai/agentos/tenancy"
)

const (
	// chunkBytes is the size of the largest chunk. Other commands wait while one is stored.
	chunkBytes = 256 << 10
	// overheadBytes is what a chunk or a record counts towards the quota besides its text.
	overheadBytes = 256
	// idBytes is the length of a chunk's hash.
	idBytes = 20
)

// chunk is a part of a text.
type chunk struct {
	ID   string `json:"id"`
	Text []byte `json:"text"`
}

// link is the record of a chunk. It has a key of its own, so that counting doesn't rewrite the text.
type link struct {
	Parent string `json:"parent,omitempty"`
	Bytes  int64  `json:"bytes"`
	// References counts the chunks that follow this one, and the responses whose texts end with it.
	References int `json:"references"`
	// Continued says that a chunk has followed this one.
	Continued bool `json:"continued,omitempty"`
	// WrittenMS begins the key of the text, unless it is 0. Texts in the order of their hashes would be
	// rewritten by every compaction.
	WrittenMS int64 `json:"written_ms,omitempty"`
}

func (l *link) textKey(tenantID, chunkID string) string {
	if l.WrittenMS == 0 {
		return textKey(tenantID, chunkID)
	}
	return textKey(tenantID, fmt.Sprintf("t%d-%s", l.WrittenMS, chunkID))
}

func textKey(tenantID, chunkID string) string {
	return tenancy.TenantKey(tenantID, "response-chunks", chunkID)
}

func linkKey(tenantID, chunkID string) string {
	return tenancy.TenantKey(tenantID, "response-links", chunkID)
}

// split returns the chain of the segments' concatenation. Chunks end where segments do, and never
// within a character.
func split(segments ...[]byte) (chain []chunk) {
	hash, parent := sha256.New(), make([]byte, sha256.Size)
	for _, rest := range segments {
		for len(rest) > 0 {
			n := min(len(rest), chunkBytes)
			for n < len(rest) && n > chunkBytes-utf8.UTFMax && !utf8.RuneStart(rest[n]) {
				n--
			}
			hash.Reset()
			hash.Write(parent)
			hash.Write(rest[:n])
			parent = hash.Sum(parent[:0])
			chain, rest = append(chain, chunk{hex.EncodeToString(parent[:idBytes]), rest[:n]}), rest[n:]
		}
	}
	return chain
}

// merged returns s with neighbouring chunks joined, under the id of the last. A conversation's first
// message stays apart. So do all messages where conversations diverge: they may have some in common
// with a joined chunk, and later ones then share these.
func (s suffix) merged(r storage.Reader, tenantID string) (suffix, error) {
	if s.Parent != "" {
		if l, err := readLink(r, tenantID, s.Parent); err != nil || l.Continued {
			return s, err
		}
	}
	out := suffix{Parent: s.Parent}
	var texts [][]byte
	size := 0
	for i, c := range s.Chunks {
		texts, size = append(texts, c.Text), size+len(c.Text)
		rest := s.Chunks[i+1:]
		if i == 0 && s.Parent == "" || len(rest) == 0 || size+len(rest[0].Text) > chunkBytes {
			if len(texts) > 1 {
				c.Text = bytes.Join(texts, nil)
			}
			out.Chunks, texts, size = append(out.Chunks, c), texts[:0], 0
		}
	}
	return out, nil
}

// missing returns the part of s that follows its last stored chunk.
func (s suffix) missing(r storage.Reader, tenantID string) (suffix, error) {
	if s.Parent == "" && len(s.Chunks) > 1 { // the first chunk is never merged, and outlasts the others
		if known, err := r.Get(linkKey(tenantID, s.Chunks[0].ID)); known == nil {
			return s, err
		}
	}
	for i, c := range slices.Backward(s.Chunks) {
		if known, err := r.Get(linkKey(tenantID, c.ID)); err != nil || known != nil {
			return suffix{Parent: c.ID, Chunks: s.Chunks[i+1:]}, err
		}
	}
	return s, nil
}

func readLink(r storage.Reader, tenantID, chunkID string) (*link, error) {
	l, err := jsonkv.Find[link](r, linkKey(tenantID, chunkID))
	if err == nil && l == nil {
		err = fmt.Errorf("responsestore: failed to read a stored model response: chunk %s is missing", chunkID)
	}
	return l, err
}

// readChain returns the text that ends with the chunk head. reserve is called before each chunk is
// read, with its size, and may refuse it.
func readChain(r storage.Reader, tenantID, head string, reserve func(n int64) error) ([]byte, error) {
	var texts [][]byte
	for head != "" {
		l, err := readLink(r, tenantID, head)
		if err != nil {
			return nil, err
		}
		if err := reserve(l.Bytes); err != nil {
			return nil, err
		}
		text, err := r.Get(l.textKey(tenantID, head))
		if err != nil {
			return nil, err
		}
		if int64(len(text)) != l.Bytes {
			return nil, fmt.Errorf("responsestore: a stored model response is corrupt at chunk %s: got %d bytes, expected %d",
				head, len(text), l.Bytes)
		}
		texts, head = append(texts, bytes.Clone(text)), l.Parent
	}
	slices.Reverse(texts)
	return bytes.Join(texts, nil), nil
}

// updateLink changes the record of a chunk, unless chunkID is "".
func updateLink(tx storage.Tx, tenantID, chunkID string, change func(*link)) error {
	if chunkID == "" {
		return nil
	}
	l, err := readLink(tx, tenantID, chunkID)
	if err != nil {
		return err
	}
	change(l)
	return jsonkv.Set(tx, linkKey(tenantID, chunkID), l)
}

// extend stores the missing chunks of s, and returns the last one's id and the bytes added.
func extend(tx storage.Tx, tenantID string, s suffix) (head string, added int64, err error) {
	if s, err = s.missing(tx, tenantID); err != nil {
		return "", 0, err
	}
	head = s.Parent
	for _, c := range s.Chunks {
		if err := updateLink(tx, tenantID, head, func(l *link) { l.References, l.Continued = l.References+1, true }); err != nil {
			return "", 0, err
		}
		l := link{Parent: head, Bytes: int64(len(c.Text)), WrittenMS: tx.Now().UnixMilli()}
		if err := jsonkv.Set(tx, linkKey(tenantID, c.ID), l); err != nil {
			return "", 0, err
		}
		tx.Set(l.textKey(tenantID, c.ID), c.Text)
		head, added = c.ID, added+l.Bytes+overheadBytes
	}
	return head, added, nil
}

// release gives up a reference to head, and deletes the chunks that become unused. It stops when
// *budget chunks are deleted, and returns the chunk whose reference is still to be given up, or "".
func release(tx storage.Tx, tenantID, head string, budget *int) (rest string, freed int64, err error) {
	for ; head != "" && *budget > 0; *budget-- {
		l, err := readLink(tx, tenantID, head)
		if err != nil {
			return "", 0, err
		}
		if l.References > 1 {
			return "", freed, updateLink(tx, tenantID, head, func(l *link) { l.References-- })
		}
		tx.Delete(linkKey(tenantID, head))
		tx.Delete(l.textKey(tenantID, head))
		head, freed = l.Parent, freed+l.Bytes+overheadBytes
	}
	return head, freed, nil
}
