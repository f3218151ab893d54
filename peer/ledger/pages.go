package ledger

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/peer/receipt"
	"github.com/nexixai/agentos/peer/registry"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

// pageRecord is a page without its leaves. The executor stores the signatures together, when the
// countersignature arrives.
type pageRecord struct {
	Head             string                    `json:"head"`
	Signature        *receipt.Signature        `json:"signature,omitempty"`
	Countersignature *receipt.Countersignature `json:"countersignature,omitempty"`
}

// packedPage is a page as it is stored.
type packedPage struct {
	pageRecord
	Number int64 `json:"number"`
	// Body is the leaves, each after its length, compressed.
	Body []byte `json:"body"`
}

func pack(p *receipt.Page, number int64) packedPage {
	var leaves []byte
	for _, leaf := range append(slices.Clip(p.Lines), p.Sums) {
		leaves = append(binary.AppendUvarint(leaves, uint64(len(leaf))), leaf...)
	}
	var body bytes.Buffer
	w, _ := flate.NewWriter(&body, flate.BestSpeed) // the level is valid, and a buffer can't fail
	_, _ = w.Write(leaves)
	_ = w.Close()
	return packedPage{pageRecord{p.Head, p.Signature, p.Countersignature}, number, body.Bytes()}
}

func unpack(body []byte) (leaves []string, err error) {
	raw, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(body)), maxResponse))
	for err == nil && len(raw) > 0 {
		size, n := binary.Uvarint(raw)
		if n <= 0 || size > uint64(len(raw)-n) {
			return nil, errors.New("corrupt ledger page: an entry is truncated")
		}
		leaves, raw = append(leaves, string(raw[n:n+int(size)])), raw[n+int(size):]
	}
	if err == nil && len(leaves) == 0 {
		err = errors.New("corrupt ledger page: no entries found")
	}
	return leaves, err
}

func storePage(tx storage.Tx, ledgerID string, p *packedPage) error {
	tx.Set(bodyKey(ledgerID, p.Number), p.Body)
	return jsonkv.Set(tx, headKey(ledgerID, p.Number), p.pageRecord)
}

// append stores the ledger's next page. month is that of a statement, or "".
func (l *Ledger) append(tx storage.Tx, p *packedPage, month receipt.Month) error {
	if p.Number != l.Head+1 {
		return errStale()
	}
	l.Head, l.HeadHash = p.Number, p.hash()
	if month != "" {
		l.Stated, l.StatedPage = month, p.Number
		if err := jsonkv.Set(tx, statementKey(l.ID, month), p.Number); err != nil {
			return err
		}
	}
	return storePage(tx, l.ID, p)
}

func (p *pageRecord) hash() receipt.Hash { return (&receipt.Page{Head: p.Head}).Hash() }

func errNoPage(ledgerID string, number int64) error {
	return fault.New(fault.NotFound, "Page %d of ledger %s was not found in this cluster.", number, ledgerID)
}

func loadHead(r storage.Reader, ledgerID string, number int64) (*pageRecord, error) {
	p, err := jsonkv.Find[pageRecord](r, headKey(ledgerID, number))
	if p == nil && err == nil {
		err = errNoPage(ledgerID, number)
	}
	return p, err
}

// loadPage returns a page with the signatures that are stored, or fault.NotFound.
func loadPage(r storage.Reader, ledgerID string, number int64) (*receipt.Page, error) {
	h, err := loadHead(r, ledgerID, number)
	if err != nil {
		return nil, err
	}
	body, err := r.Get(bodyKey(ledgerID, number))
	if err != nil {
		return nil, err
	} else if body == nil {
		return nil, errNoPage(ledgerID, number)
	}
	leaves, err := unpack(body)
	if err != nil {
		return nil, fmt.Errorf("failed to decode ledger record %s: %w", bodyKey(ledgerID, number), err)
	}
	last := len(leaves) - 1
	return &receipt.Page{
		Head: h.Head, Lines: leaves[:last], Sums: leaves[last], Signature: h.Signature, Countersignature: h.Countersignature,
	}, nil
}

// signedPage is loadPage, and adds the page's signers to certs. A page without a countersignature
// is signed now, so its signature is always by a present certificate.
func (s *Service) signedPage(
	r storage.Reader, ledgerID string, number int64, certs *receipt.Certificates,
) (*receipt.Page, error) {
	p, err := loadPage(r, ledgerID, number)
	if err != nil {
		return nil, err
	}
	if p.Countersignature != nil {
		return p, addSigners(r, certs, p.Signature.Signer, p.Countersignature.Signer)
	}
	signer, err := p.Sign(s.o.Key)
	certs.AddSigner(signer)
	return p, err
}

// signedPages returns up to limit pages after a number, and fewer if they are large.
func (s *Service) signedPages(
	r storage.Reader, l *Ledger, after int64, limit int, certs *receipt.Certificates,
) ([]*receipt.Page, error) {
	pages, size := []*receipt.Page{}, 0
	for ; after < l.Head && len(pages) < limit && size < enoughBytes; after++ {
		p, err := s.signedPage(r, l.ID, after+1, certs)
		if err != nil {
			return nil, err
		}
		for _, line := range p.Lines {
			size += len(line)
		}
		pages = append(pages, p)
	}
	return pages, nil
}

func addSigners(r storage.Reader, certs *receipt.Certificates, ids ...receipt.Hash) error {
	for _, id := range ids {
		var signer receipt.Signer
		if found, err := jsonkv.Get(r, signerKeys+id.String(), &signer); err != nil {
			return err
		} else if found {
			certs.AddSigner(signer)
		}
	}
	return nil
}

// storeSigners stores the certificates that are new. A new one may be of a new CA.
func storeSigners(tx storage.Tx, peeringID string, signers ...receipt.Signer) error {
	for _, signer := range signers {
		key := signerKeys + signer.ID().String()
		known, err := tx.Get(key)
		if known == nil && err == nil {
			err = errors.Join(jsonkv.Set(tx, key, signer), keepAuthorities(tx, peeringID))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// keepAuthorities records the peer's CAs and their endorsements. The peering and the reports forget
// former ones, which an export needs to lead from the first fingerprint to each signer.
func keepAuthorities(tx storage.Tx, peeringID string) error {
	p, err := registry.GetPeering(tx, peeringID)
	if fault.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	var kept receipt.Certificates
	if _, err := jsonkv.Get(tx, authorityKeys+peeringID, &kept); err != nil || !kept.AddAuthorities(p.Bundle) {
		return err
	}
	err = tx.Scan(storage.Prefix(registry.ReportKeys+peeringID+"/"), func(key string, raw []byte) bool {
		var report registry.Report
		if jsonkv.Decode(key, raw, &report) == nil && report.Capabilities.CAs != nil {
			kept.AddAuthorities([]byte(report.Capabilities.CAs.Endorsements))
		}
		return true
	})
	return errors.Join(err, jsonkv.Set(tx, authorityKeys+peeringID, kept))
}

// authorities returns the present and former CAs of both sides, and their endorsements.
func authorities(r storage.Reader, peeringID string) (*receipt.Certificates, error) {
	c, err := registry.GetCluster(r)
	if err != nil {
		return nil, err
	}
	var all, theirs receipt.Certificates
	all.AddAuthorities(c.CA)
	for _, former := range c.FormerCAs {
		all.AddAuthorities(former.Certificate, former.Endorsement)
	}
	_, err = jsonkv.Get(r, authorityKeys+peeringID, &theirs)
	room := receipt.MaxAuthorities - len(all.Authorities)
	all.Authorities = append(all.Authorities, theirs.Authorities[:min(len(theirs.Authorities), room)]...)
	return &all, err
}
