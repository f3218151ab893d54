// Package oidc accepts the tokens of an organisation's own issuers, such as Keycloak, Entra ID or a Kubernetes cluster, beside API keys.
//
// An Issuer says whose tokens count and by which rules their claims become a tenant, a principal and roles. Issuers are replicated, so
// each node judges a token by itself, with the issuer's public keys in its memory. An issuer that is down is asked again in the background;
// no request waits for it, except those whose own token is signed with a key that nobody knows yet.
package oidc
