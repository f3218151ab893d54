package credential

import (
	"bytes"
	"errors"
	"regexp"
)

// ErrFound is the error for a file with credentials.
var ErrFound = errors.New("credential file")

var (
	fileName = regexp.MustCompile(`(?i)\.(env|p12|pfx|jks|keystore|kdbx|ppk|tfvars|tfvars\.json|tfstate(\.backup)?)$|` +
		`(^|\.)env\.(local|dev|development|test|staging|prod|production)$|\.(key|secret|token)$|` +
		`(^|[._])(netrc|pgpass|htpasswd|npmrc|pypirc|kubeconfig)(\.conf|\.ya?ml)?$|^id_(rsa|dsa|ecdsa|ed25519)$|` +
		`(^|\.)(credentials|secrets?)(\.(json|ya?ml|toml|ini|csv|xlsx|properties))?$|[_-]credentials\.json$|accesskeys\.csv$|` +
		`^client_secret.*\.json$`)
	// privateKey needs key material, so that a manual can still show the format.
	privateKey = regexp.MustCompile(`PRIVATE KEY(?: BLOCK)?-----(?:\s|\\[rn]|[\w-]+: .*\n)*[A-Za-z0-9+/]{60}`)
	profile    = regexp.MustCompile(`(?:client-key-data:|aws_secret_access_key *=) *[A-Za-z0-9+/]{40}`)
)

// IsFileName reports whether a name belongs to a known kind of credential file.
func IsFileName(name string) bool { return fileName.MatchString(name) }

// HasPrivateKey reports whether a text contains a private key.
func HasPrivateKey(text string) bool { return privateKey.MatchString(text) }

// HasProfile reports whether a text begins with an AWS profile or a kubeconfig.
func HasProfile(text []byte) bool {
	head := text[:min(len(text), 4096)]
	return profile.Match(bytes.ReplaceAll(head, []byte("EXAMPLE"), []byte(" ")))
}
