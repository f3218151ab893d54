package receipt

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// MaxReceiptBytes limits a receipt's file, with its content.
const MaxReceiptBytes = 64 << 20

// DecodeReceipt decodes a receipt's file, or a saved response of the API. It verifies nothing.
func DecodeReceipt(raw []byte) (*Receipt, error) {
	if len(raw) > MaxReceiptBytes {
		return nil, fmt.Errorf("the receipt exceeds %d MiB", MaxReceiptBytes>>20)
	}
	var file struct {
		Receipt
		// Every response has these two. They are not part of the receipt.
		TenantID      string `json:"tenant_id"`
		CorrelationID string `json:"correlation_id"`
	}
	if err := decodeFile(raw, &file); err != nil {
		return nil, err
	}
	if file.Proof.Head == "" {
		return nil, errors.New("the file is not a receipt: the field \"proof\" is missing or incomplete")
	}
	return &file.Receipt, nil
}

// Verify checks that the receipt's line is on a signed page, and that its readable members and its
// content are those of the line. It returns the CAs of the signers. A receipt without a
// countersignature is valid only if its origin is not among the expected organisations.
func (r *Receipt) Verify(expect Expect) ([]Authority, error) {
	p := &r.Proof
	h, err := DecodeHead(p.Head)
	if err != nil {
		return nil, err
	}
	v, err := newVerifier(&p.Certificates, expect)
	if err != nil {
		return nil, err
	}
	if err := v.concerns(h.Parties); err != nil {
		return nil, err
	}
	if err := v.signatures(h, p.Head, &p.Signature, p.Countersignature); err != nil {
		return nil, err
	}
	if h.Kind != KindLines || !h.includes(p.Line, p.Position, p.Path) {
		return nil, errors.New("the receipt was changed: it does not match the signed ledger page")
	}
	if p.Countersignature == nil && len(expect.of(h.Origin)) > 0 {
		return nil, fmt.Errorf("the receipt is missing the countersignature of organisation %s", h.Origin.Organization)
	}
	summary, signatures, err := p.summarize()
	if err != nil {
		return nil, err
	}
	if name := differingMember(summary, r.Summary); name != "" {
		return nil, fmt.Errorf("the receipt was changed: receipt.%s does not match the signed value", name)
	}
	if encode(signatures) != encode(r.Signatures) {
		return nil, errors.New("the receipt was changed: the fields \"signatures\" and \"proof\" don't match")
	}
	if r.Content != nil {
		if err := r.Content.verify(summary); err != nil {
			return nil, err
		}
	}
	return v.authorities, nil
}

// differingMember returns the name of a member in which b differs from the signed a, or "".
func differingMember(a, b Summary) string {
	b.StartedAt, b.CompletedAt = b.StartedAt.UTC(), b.CompletedAt.UTC() // some JSON tools rewrite times
	var first, second map[string]json.RawMessage
	_ = json.Unmarshal([]byte(encode(a)), &first)
	_ = json.Unmarshal([]byte(encode(b)), &second)
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(first)), slices.Sorted(maps.Keys(second))) {
		if string(first[name]) != string(second[name]) {
			return name
		}
	}
	return ""
}

func (c *Content) verify(s Summary) error {
	hash := func(label, text string) Hash { return hashOf(string(c.Salt) + label + "\x00" + text) }
	switch {
	case len(c.Salt) != SaltSize:
		return fmt.Errorf("the receipt's content.salt must be %d bytes", SaltSize)
	case c.Input != nil && hash("input", *c.Input) != s.Input:
		return errors.New("the run input does not match the signed receipt: content.input or content.salt was changed")
	case hash("output", c.Output) != s.Output:
		return errors.New("the run output does not match the signed receipt: content.output or content.salt was changed")
	}
	return nil
}
