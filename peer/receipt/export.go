package receipt

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/id"
)

// The files at the top of an export. Each ledger has a directory, named by its id, with its
// statement and its pages.
const (
	ManifestFile = "manifest.json"
	CSVFile      = "statement.csv"
)

// StatementFile returns the path of a ledger's statement in an export.
func StatementFile(ledger string) string { return ledger + "/statement.json" }

// PageFile returns the path of a page in an export.
func PageFile(ledger string, number int64) string {
	return fmt.Sprintf("%s/page-%012d.json", ledger, number)
}

// End returns the last page of the statement's export: its own, unless it is provisional.
func (s Standing) End() int64 {
	if s.State == Provisional {
		return s.LastPage
	}
	return s.LastPage + 1
}

// Manifest says what belongs to an export. The exporting node signs it, so that a dropped ledger or
// last page shows also while the sums are provisional.
type Manifest struct {
	Text      string    `json:"manifest"`
	Signature Signature `json:"signature"`
	Certificates
}

// inventory is the signed text of a Manifest.
type inventory struct {
	By           Party       `json:"by"`
	Time         time.Time   `json:"time"`
	Statements   []statement `json:"statements"`
	Certificates Hash        `json:"certificates_sha256"`
}

// statement is an entry of an inventory.
type statement struct {
	Ledger string `json:"ledger"`
	State  State  `json:"state"`
	Hash   Hash   `json:"sha256"`
}

// NewManifest signs the manifest for statements of one peering, as a node of the party by. certs
// must have the signers of the statements' pages.
func NewManifest(key Key, by Party, now time.Time, statements []Standing, certs Certificates) (*Manifest, error) {
	inv := inventory{By: by, Time: now.UTC(), Certificates: certs.hash()}
	for _, s := range statements {
		inv.Statements = append(inv.Statements, statement{s.Ledger, s.State, hashOf(s.Encode())})
	}
	m := &Manifest{Text: encode(inv), Certificates: certs}
	sig, signer, err := sign(key, manifestType, m.Text)
	if err != nil {
		return nil, err
	}
	m.Signature, m.Signers = sig, append(slices.Clip(m.Signers), signer)
	return m, nil
}

func (c Certificates) hash() Hash {
	if len(c.Signers) == 0 {
		c.Signers = nil
	}
	return hashOf(encode(c))
}

// open verifies the manifest's signature, whose signer is the last one, and returns what it lists.
func (m *Manifest) open() (*inventory, Signer, error) {
	var inv inventory
	if err := decodeExact("manifest", m.Text, 1<<20, &inv); err != nil {
		return nil, Signer{}, err
	}
	malformed := func(s statement) bool { return !id.Valid(s.Ledger) }
	if !inv.By.valid() || len(inv.Statements) == 0 || slices.ContainsFunc(inv.Statements, malformed) || len(m.Signers) == 0 {
		return nil, Signer{}, errors.New("the manifest is malformed")
	}
	last := len(m.Signers) - 1
	if err := m.Signers[last].verify(m.Signature, manifestType, m.Text, inv.By, inv.Time); err != nil {
		return nil, Signer{}, err
	}
	if (Certificates{m.Signers[:last], m.Authorities}).hash() != inv.Certificates {
		return nil, Signer{}, errors.New("its certificates were changed")
	}
	return &inv, m.Signers[last], nil
}
