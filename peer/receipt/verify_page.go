package receipt

import (
	"errors"
	"fmt"
)

// VerifyBoth checks that both sides have signed the page's head, each under a CA with one of its
// fingerprints or under a successor that such a CA has endorsed. It returns the two signers.
func (p *Page) VerifyBoth(certs *Certificates, origin, executor []string) ([]Signer, error) {
	if p.Signature == nil || p.Countersignature == nil {
		return nil, errors.New("it lacks a signature")
	}
	v, err := newVerifier(certs, nil)
	if err != nil {
		return nil, err
	}
	signers := []Signer{v.signers[p.Signature.Signer], v.signers[p.Countersignature.Signer]}
	err = errors.Join(signers[0].VerifyHead(p.Head, p.Signature), signers[1].VerifyCountersignature(p.Head, p.Countersignature))
	for i, fingerprints := range [][]string{executor, origin} {
		if ca := signers[i].CA; err == nil && !v.endorsed(ca, fingerprints) {
			err = fmt.Errorf("it is signed under the unknown CA %s", hashOf(string(ca)))
		}
	}
	return signers, err
}
