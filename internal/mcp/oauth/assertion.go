package oauth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// ValidPrivateKey reports whether text is an RSA or P-256 key in PKCS #8 PEM.
func ValidPrivateKey(text string) bool {
	_, err := newSigner(text)
	return err == nil
}

func newSigner(text string) (jose.Signer, error) {
	var key any
	if block, _ := pem.Decode([]byte(text)); block != nil {
		key, _ = x509.ParsePKCS8PrivateKey(block.Bytes) // refused below
	}
	if k, ok := key.(*ecdsa.PrivateKey); ok && k.Curve == elliptic.P256() {
		return jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: k}, nil)
	}
	if k, ok := key.(*rsa.PrivateKey); ok && k.N.BitLen() >= 2048 {
		return jose.NewSigner(jose.SigningKey{Algorithm: jose.RS256, Key: k}, nil)
	}
	return nil, errors.New("oauth: unsupported private key")
}

// assertion returns a JWT that authenticates the client once (RFC 7523, section 2.2).
func (c Client) assertion() (string, error) {
	signer, err := newSigner(c.PrivateKey)
	if err != nil {
		return "", err
	}
	now := time.Now()
	return jwt.Signed(signer).Claims(jwt.Claims{
		Issuer: c.ID, Subject: c.ID, Audience: jwt.Audience{c.Issuer}, ID: rand.Text(),
		IssuedAt: jwt.NewNumericDate(now), Expiry: jwt.NewNumericDate(now.Add(time.Minute)),
	}).Serialize()
}
