package receipt

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode"

	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/peer/trust"
)

// Party is one of a ledger's two organisations.
type Party struct {
	Organization string `json:"organization"`
	TrustDomain  string `json:"trust_domain"`
	ClusterID    string `json:"cluster_id"`
	// TenantID is set if both parties are tenants of one cluster.
	TenantID string `json:"tenant_id,omitempty"`
}

func (p Party) valid() bool {
	unprintable := func(r rune) bool { return !unicode.IsPrint(r) }
	return p.Organization != "" && len(p.Organization) <= 255 && !strings.ContainsFunc(p.Organization, unprintable) &&
		trust.ValidTrustDomain(p.TrustDomain) && id.Valid(p.ClusterID)
}

// Parties names a ledger and its organisations. Every head and every statement begins with it.
type Parties struct {
	// Ledger is the id of the chain of pages for the runs that Origin sends to Executor.
	Ledger   string `json:"ledger"`
	Origin   Party  `json:"origin"`
	Executor Party  `json:"executor"`
}

// SingleSigner reports whether the parties are tenants of one cluster, whose organisation makes both
// signatures. They then show what that organisation states, and not that the buyer agrees.
func (p Parties) SingleSigner() bool { return p.Origin.TenantID != "" || p.Executor.TenantID != "" }

func (p Parties) valid() bool {
	if buyer, seller := p.Origin, p.Executor; p.SingleSigner() {
		distinct := id.Valid(buyer.TenantID) && id.Valid(seller.TenantID) && buyer.TenantID != seller.TenantID
		buyer.TenantID = seller.TenantID
		return id.Valid(p.Ledger) && seller.valid() && distinct && buyer == seller
	}
	return id.Valid(p.Ledger) && p.Origin.valid() && p.Executor.valid() && p.Origin.TrustDomain != p.Executor.TrustDomain
}

// ReceiptID returns the id of a run's receipt. Both sides derive the same one, and each hop its own.
func (p Parties) ReceiptID(runID string) string {
	if p.SingleSigner() {
		return id.OfReceipt(id.OfLocalPeering(p.Executor.TenantID, p.Origin.TenantID), p.Executor.ClusterID, runID)
	}
	return id.OfReceipt(p.Origin.ClusterID, p.Executor.ClusterID, runID)
}

// Kind says what a page holds.
type Kind string

// The kinds of pages.
const (
	KindLines     Kind = "lines"
	KindStatement Kind = "statement" // the page's only line is a Statement
)

const (
	maxHeadBytes = 8192
	// maxPageNumber keeps page numbers exact in every JSON reader, and far from overflow.
	maxPageNumber = 1 << 53
)

// Head is the signed part of a page.
type Head struct {
	Parties
	Number int64     `json:"number"` // from 1
	Kind   Kind      `json:"kind"`
	Time   time.Time `json:"time"`
	Prev   Hash      `json:"prev,omitzero"` // the hash of the previous head; zero on page 1
	Count  int       `json:"count"`         // of lines
	Root   Hash      `json:"root"`          // of the Merkle tree over the lines and the sums
}

// DecodeHead decodes and validates a head.
func DecodeHead(text string) (Head, error) {
	var h Head
	if err := decodeExact("ledger page header", text, maxHeadBytes, &h); err != nil {
		return Head{}, err
	}
	switch {
	case !h.Parties.valid():
		return Head{}, errors.New("the ledger page header has an invalid ledger, origin or executor")
	case !validTime(h.Time):
		return Head{}, errors.New("the ledger page header's time must be in UTC, from 1970 on")
	case h.Number < 1 || h.Number > maxPageNumber:
		return Head{}, errors.New("the ledger page header has an invalid page number")
	case (h.Number == 1) != (h.Prev == Hash{}):
		return Head{}, errors.New("the ledger page header's prev must be present on every page but the first")
	case h.Kind != KindLines && h.Kind != KindStatement:
		return Head{}, errors.New("the ledger page header has an unknown value for \"kind\"")
	case h.Count < 1 || h.Count > MaxLines || h.Kind == KindStatement && h.Count != 1:
		return Head{}, fmt.Errorf("a ledger page must contain either 1 to %d lines or one statement", MaxLines)
	}
	return h, nil
}
