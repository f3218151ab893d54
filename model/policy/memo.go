package policy

import (
	"crypto/sha256"
	"encoding/json"

	"github.com/nexixai/agentos/internal/memo"
	"github.com/nexixai/agentos/model"
)

// scanKey is what the scan of a whole field depends on, besides its text.
type scanKey struct {
	rules *compiled
	data  bool // the text may be JSON
	// vault identifies the values that are known before the field, which are replaced in it too.
	vault [sha256.Size]byte
}

// scanned is the result of scanning a field, with the scan's effects on the pass.
type scanned[T any] struct {
	value      T
	redactions []model.Redaction // with paths relative to the field
	denied     []string
	added      []*hidden // to the vault
}

func (p *pass) key(data bool) scanKey {
	key := scanKey{rules: p.rules, data: data}
	if p.vault != nil {
		key.vault = p.vault.state
	}
	return key
}

// field is text, or data, for a whole field of a request. With a memo, a field is scanned only once.
func (p *pass) field(s string, data bool, path func() string) string {
	result := memo.Text(p.memo, p.key(data), s, func() scanned[string] {
		return record(p, func(p *pass) string {
			if data {
				return p.data(s, noPath)
			}
			return p.text(s, noPath)
		})
	})
	return replay(p, result, path)
}

// jsonField is like field, for json.
func (p *pass) jsonField(raw json.RawMessage, path func() string) json.RawMessage {
	result := memo.Bytes(p.memo, p.key(true), raw, func() scanned[json.RawMessage] {
		return record(p, func(p *pass) json.RawMessage { return p.json(raw, noPath) })
	})
	return replay(p, result, path)
}

// record scans a field in a pass of its own.
func record[T any](p *pass, scan func(*pass) T) (result scanned[T]) {
	own, known := &pass{rules: p.rules, vault: p.vault, tally: p.tally}, 0
	if p.vault != nil {
		known = len(p.vault.added)
	}
	result.value = scan(own)
	result.redactions, result.denied = own.redactions, own.denied
	if p.vault != nil {
		result.added = append(result.added, p.vault.added[known:]...)
	}
	return result
}

// replay applies the effects of a scan to p.
func replay[T any](p *pass, result scanned[T], path func() string) T {
	for _, h := range result.added {
		p.vault.insert(h)
	}
	if len(result.redactions) > 0 {
		root := path()
		for _, r := range result.redactions {
			r.Path = root + r.Path
			p.redactions = append(p.redactions, r)
		}
	}
	p.denied = append(p.denied, result.denied...)
	return result.value
}
