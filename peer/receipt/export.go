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
	SignersFile  = "signers.json" // the list of the Signers that the pages refer to
	CSVFile      = "statement.csv"
)

// StatementFile returns the path of a ledger's statement in an export.
func StatementFile(ledger string) string { return ledger + "/statement.json" }

// PageFile returns the path of a page in an export.
func PageFile(ledger string, number int64) string {
	return fmt.Sprintf("%s/page-%012d.json", ledger, number)
}

// Standing is a statement, and how far its ledger's two sides have signed it.
type Standing struct {
	*Statement
	// State is Provisional until the statement is on a page, and then the state of that page's line.
	State State
	// Evidence is set if the ledger has stopped.
	Evidence *Evidence
}

// Provisional is the state of sums that are not on a page yet. No line or row has it.
const Provisional State = "provisional"

// Evidence is a head that the executor has signed, and that contradicts its ledger's pages.
type Evidence struct {
	Head      string    `json:"head"`
	Signature Signature `json:"signature"`
	Signer    Signer    `json:"signer"`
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
	Signer    Signer    `json:"signer"`
}

// inventory is the signed text of a Manifest.
type inventory struct {
	By          Party     `json:"by"`
	Time        time.Time `json:"time"`
	Statements  []listed  `json:"statements"`
	Authorities [][]byte  `json:"authorities,omitempty"`
}

// listed is a statement in an inventory.
type listed struct {
	Ledger   string    `json:"ledger"`
	State    State     `json:"state"`
	Hash     Hash      `json:"sha256"`
	Evidence *Evidence `json:"evidence,omitempty"`
}

// NewManifest signs the manifest for statements with one partner, as a node of the party by.
// authorities are those of Certificates.
func NewManifest(key Key, by Party, now time.Time, statements []Standing, authorities [][]byte) (*Manifest, error) {
	inv := inventory{By: by, Time: now.UTC(), Authorities: authorities}
	for _, s := range statements {
		inv.Statements = append(inv.Statements, listed{s.Ledger, s.State, s.Hash(), s.Evidence})
	}
	text := encode(inv)
	sig, signer, err := sign(key, manifestType, text)
	if err != nil {
		return nil, err
	}
	return &Manifest{text, sig, signer}, nil
}

// open verifies the manifest's signature, and returns what it lists.
func (m *Manifest) open() (*inventory, error) {
	var inv inventory
	if err := decodeExact("manifest", m.Text, MaxPageBytes, &inv); err != nil {
		return nil, err
	}
	malformed := func(s listed) bool {
		return !id.Valid(s.Ledger) || !slices.Contains([]State{Provisional, Unsettled, Agreed, Disputed}, s.State)
	}
	if !inv.By.valid() || len(inv.Statements) == 0 || slices.ContainsFunc(inv.Statements, malformed) {
		return nil, errors.New("the ledger export's manifest.json is malformed")
	}
	return &inv, m.Signer.verify(m.Signature, manifestType, m.Text, inv.By, inv.Time)
}
