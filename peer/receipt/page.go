package receipt

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"golang.org/x/mod/sumdb/tlog"
)

const (
	// MaxLines limits the lines of a page.
	MaxLines = 1000
	// MaxPageBytes limits a page in JSON. Whoever reads one from a peer or a file applies it.
	MaxPageBytes = 8 << 20
)

// Page is a page of a ledger. What is hashed or signed is held as text, so that it stays the same
// bytes however the page is stored, sent or indented.
type Page struct {
	Head  string   `json:"head"`
	Lines []string `json:"lines"`
	// Sums is the tree's last leaf. It is salted, so that a receipt's proof reveals nothing of it.
	Sums string `json:"sums"`
	// Signature is the executor's, over Head. It is nil until the committed page is signed.
	Signature *Signature `json:"signature,omitempty"`
	// Countersignature is the origin's, once it has compared the lines with its own.
	Countersignature *Countersignature `json:"countersignature,omitempty"`
}

// sums is a page's last leaf: the total of its well-formed lines.
type sums struct {
	Salt []byte `json:"salt"`
	Total
}

// NewPage returns an unsigned page with encoded lines, or with one encoded statement. It sets the
// head's Count and Root. The salt is SaltSize random bytes. The result depends only on the arguments.
func NewPage(h Head, lines []string, salt []byte) (*Page, error) {
	if len(salt) != SaltSize {
		return nil, fmt.Errorf("failed to create the ledger page: the hash salt must be %d bytes", SaltSize)
	}
	p := &Page{Lines: lines, Sums: encode(sums{salt, totalOf(decodeLines(h.Kind, lines))})}
	h.Time, h.Count, h.Root = h.Time.UTC(), len(lines), p.tree().root()
	p.Head = encode(h)
	if _, err := DecodeHead(p.Head); err != nil {
		return nil, err
	}
	return p, nil
}

// Hash returns the hash of the page's head, which the next head names as Prev.
func (p *Page) Hash() Hash { return hashOf(p.Head) }

// Contents is a decoded page.
type Contents struct {
	Head
	// Lines has one entry for each position of a page of lines. A malformed line is nil: the origin
	// disputes it, and the rest of the page holds.
	Lines []*Line
	// Statement is set if the page is a statement.
	Statement *Statement
}

// Open decodes a page and checks that its lines and sums are those of its head. It checks neither
// the signatures nor the page's place in the ledger.
func (p *Page) Open() (*Contents, error) {
	h, err := DecodeHead(p.Head)
	if err != nil {
		return nil, err
	}
	if len(p.Lines) != h.Count {
		return nil, fmt.Errorf("the ledger page has %d lines, but its header declares %d", len(p.Lines), h.Count)
	}
	if p.tree().root() != h.Root {
		return nil, errors.New("the ledger page was changed: its contents don't match the hash in its header (root)")
	}
	c := &Contents{Head: h, Lines: decodeLines(h.Kind, p.Lines)}
	var s sums
	if err := decodeExact("page's totals record", p.Sums, MaxLineBytes, &s); err != nil {
		return nil, err
	}
	if len(s.Salt) != SaltSize {
		return nil, fmt.Errorf("the ledger page's sums.salt must be %d bytes in base64", SaltSize)
	}
	if total := totalOf(c.Lines); s.Total != total {
		why := difference([]byte(p.Sums), []byte(encode(sums{s.Salt, total})), "sums.")
		if i := slices.Index(c.Lines, nil); i >= 0 {
			_, err := DecodeLine(p.Lines[i])
			why = fmt.Sprintf("lines[%d] is not counted: %v", i, cmp.Or(err, errors.New("an adjustment must be the only line")))
		}
		return nil, fmt.Errorf("the ledger page's totals don't match the sum of its lines: %s", why)
	}
	if h.Kind == KindStatement {
		if c.Statement, err = DecodeStatement(p.Lines[0]); err != nil {
			return nil, err
		}
		if c.Statement.Parties != h.Parties {
			return nil, errors.New("the ledger page contains a statement from a different ledger")
		}
		if c.Statement.LastPage != h.Number-1 {
			return nil, errors.New("the statement covers the wrong range of ledger pages: last_page must be the page before its own")
		}
	}
	return c, nil
}

func decodeLines(kind Kind, texts []string) []*Line {
	if kind != KindLines {
		return nil
	}
	lines := make([]*Line, len(texts))
	for i, text := range texts {
		if l, err := DecodeLine(text); err == nil && (len(texts) == 1 || !l.IsAdjustment()) {
			lines[i] = &l
		}
	}
	return lines
}

func totalOf(lines []*Line) (t Total) {
	for _, l := range lines {
		if l != nil {
			t.Add(l.Total())
		}
	}
	return t
}

// tree is a Merkle tree (RFC 6962) in tlog's storage order.
type tree struct {
	leaves int64
	hashes []tlog.Hash
}

func (p *Page) tree() *tree {
	t := &tree{hashes: make([]tlog.Hash, 0, 2*len(p.Lines)+2)}
	for _, line := range p.Lines {
		t.append(line)
	}
	t.append(p.Sums)
	return t
}

// ReadHashes implements tlog.HashReader. It can't fail, so neither can tlog's functions on a tree.
func (t *tree) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	hashes := make([]tlog.Hash, len(indexes))
	for i, index := range indexes {
		hashes[i] = t.hashes[index]
	}
	return hashes, nil
}

func (t *tree) append(leaf string) {
	hashes, _ := tlog.StoredHashes(t.leaves, []byte(leaf), t)
	t.leaves, t.hashes = t.leaves+1, append(t.hashes, hashes...)
}

func (t *tree) root() Hash {
	root, _ := tlog.TreeHash(t.leaves, t)
	return Hash(root)
}

func (t *tree) prove(position int) []Hash {
	path, _ := tlog.ProveRecord(t.leaves, int64(position), t)
	proof := make([]Hash, len(path))
	for i, h := range path {
		proof[i] = Hash(h)
	}
	return proof
}

// includes reports whether proof shows that line stands at the position of h's page.
func (h Head) includes(line string, position int, proof []Hash) bool {
	if position < 0 || position >= h.Count || len(proof) > bits.Len(MaxLines) {
		return false
	}
	path := make(tlog.RecordProof, len(proof))
	for i, hash := range proof {
		path[i] = tlog.Hash(hash)
	}
	return tlog.CheckRecord(path, int64(h.Count)+1, tlog.Hash(h.Root), int64(position), tlog.RecordHash([]byte(line))) == nil
}

// VerifyBoth checks that both sides have signed the page's head, each under a CA with one of its
// fingerprints or under a successor that such a CA has endorsed. It returns the two signers.
func (p *Page) VerifyBoth(certs *Certificates, origin, executor []string) ([]Signer, error) {
	if p.Signature == nil || p.Countersignature == nil {
		return nil, errors.New("the ledger page is missing a signature")
	}
	v, err := newVerifier(certs, nil)
	if err != nil {
		return nil, err
	}
	signers := []Signer{v.signers[p.Signature.Signer], v.signers[p.Countersignature.Signer]}
	err = errors.Join(signers[0].VerifyHead(p.Head, p.Signature), signers[1].VerifyCountersignature(p.Head, p.Countersignature))
	for i, fingerprints := range [][]string{executor, origin} {
		if ca := signers[i].CA; err == nil && !v.endorsed(ca, fingerprints) {
			err = fmt.Errorf("failed to verify the ledger page: the signer's CA %s is not trusted", hashOf(string(ca)))
		}
	}
	return signers, err
}
