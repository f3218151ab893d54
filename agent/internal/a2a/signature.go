package a2a

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/json/jsontext"
	"encoding/pem"
	"errors"
	"maps"
	"slices"

	"github.com/go-jose/go-jose/v4"
)

// maxSignatures limits how many signatures of a card are tried, and maxKeys with how many keys.
const (
	maxSignatures = 8
	maxKeys       = 8
)

// Key is a public key with which cards are verified.
type Key struct{ public any }

// ParseKeys parses public keys or certificates in PEM, a JWK, or a JWK set. Its errors don't quote the text.
func ParseKeys(text string) (keys []Key, err error) {
	var set jose.JSONWebKeySet
	raw := bytes.TrimSpace(bytes.TrimPrefix([]byte(text), []byte("\uFEFF")))
	if json.Unmarshal(raw, &set) == nil && len(set.Keys) == 0 {
		set.Keys = make([]jose.JSONWebKey, 1)
		_ = json.Unmarshal(raw, &set.Keys[0]) // an empty key is refused below
	}
	for block, more := pem.Decode(raw); block != nil; block, more = pem.Decode(more) {
		var key jose.JSONWebKey
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			key.Key = certificate.PublicKey
		} else if public, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
			key.Key = public
		} else if public, err := x509.ParsePKCS1PublicKey(block.Bytes); err == nil {
			key.Key = public
		}
		set.Keys = append(set.Keys, key)
	}
	for _, key := range set.Keys {
		if !key.IsPublic() || !key.Valid() {
			return nil, errKeys
		}
		keys = append(keys, Key{key.Key})
	}
	if len(keys) == 0 || len(keys) > maxKeys {
		return nil, errKeys
	}
	return keys, nil
}

var errKeys = errors.New("expected 1 to 8 public keys (no private keys) as PEM, JWK or JWKS text in UTF-8")

// verify returns the form of a card that one of the keys has signed. Only that form may be used: it
// can lack members of raw. Keys that the signature itself names (jku, jwk, x5u) are never considered.
func verify(raw []byte, keys []Key) ([]byte, error) {
	var envelope struct {
		Signatures []struct{ Protected, Signature string }
	}
	var members map[string]jsontext.Value
	if !jsontext.Value(raw).IsValid() || json.Unmarshal(raw, &members) != nil || json.Unmarshal(raw, &envelope) != nil {
		return nil, refuseCard("card_invalid", "The A2A agent card must be a JSON object without duplicate fields.")
	}
	if len(envelope.Signatures) == 0 {
		return nil, refuseCard("card_signature",
			"The A2A agent card is unsigned, but the tool's card_key setting requires a signature.")
	}
	delete(members, "signatures")
	algorithms := []jose.SignatureAlgorithm{
		jose.EdDSA, jose.ES256, jose.ES384, jose.ES512, jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	}
	for _, payload := range signedForms(members) {
		for _, s := range envelope.Signatures[:min(len(envelope.Signatures), maxSignatures)] {
			jws, err := jose.ParseDetached(s.Protected+".."+s.Signature, payload, algorithms)
			if err == nil && slices.ContainsFunc(keys, func(k Key) bool { return jws.DetachedVerify(payload, k.public) == nil }) {
				return payload, nil
			}
		}
	}
	return nil, refuseCard("card_signature", "Failed to verify the A2A agent card: no signature matches the tool's card_key.")
}

// signedForms returns the RFC 8785 bytes that a signer may have made of a card. The Go SDK signs it as
// it is served. The JavaScript and Python SDKs first remove empty values and the members that version
// 1.0 doesn't have, and the former may also lose the security schemes.
func signedForms(members map[string]jsontext.Value) (forms [][]byte) {
	add := func(prune bool) {
		raw, err := json.Marshal(members)
		if prune && err == nil {
			var tree any
			if err = json.Unmarshal(raw, &tree); err == nil {
				raw, err = json.Marshal(withoutDefaults(tree))
			}
		}
		if form := jsontext.Value(raw); err == nil && form.Canonicalize() == nil {
			forms = append(forms, form)
		}
	}
	add(false)
	add(true)
	maps.DeleteFunc(members, func(name string, _ jsontext.Value) bool {
		return !slices.Contains([]string{
			"name", "description", "supportedInterfaces", "provider", "version", "documentationUrl", "capabilities",
			"securitySchemes", "securityRequirements", "defaultInputModes", "defaultOutputModes", "skills", "iconUrl",
		}, name)
	})
	add(true)
	delete(members, "securitySchemes")
	add(true)
	return slices.CompactFunc(forms, bytes.Equal)
}

// withoutDefaults removes empty texts, lists and objects from decoded JSON, and the booleans of a card
// whose default Protocol Buffers leave out. It returns nil if nothing remains.
func withoutDefaults(tree any) any {
	switch v := tree.(type) {
	case string:
		if v == "" {
			return nil
		}
	case []any:
		for i := range v {
			v[i] = withoutDefaults(v[i])
		}
		if v = slices.DeleteFunc(v, func(element any) bool { return element == nil }); len(v) == 0 {
			return nil
		}
		return v
	case map[string]any:
		for name, member := range v {
			if v[name] = withoutDefaults(member); v[name] == nil || member == false && (name == "required" || name == "pkceRequired") {
				delete(v, name)
			}
		}
		if len(v) == 0 {
			return nil
		}
	}
	return tree
}
