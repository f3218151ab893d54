package issuer

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"html/template"
	"maps"
	"net/http"
	"net/url"
	"slices"
)

var page = template.Must(template.New("").Parse(`<!doctype html><title>Test issuer</title><h1>Who are you?</h1>
<form method="post" action="{{.Self}}">{{range .People}}<button name="person" value="{{.}}">{{.}}</button>{{end}}</form>`))

// authorize asks who somebody is, as the form of a real issuer does.
func (i *Issuer) authorize(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	if q.Get("client_id") != i.ClientID || q.Get("response_type") != "code" || q.Get("code_challenge_method") != "S256" || q.Get("state") == "" {
		http.Error(w, "This is no request for a code with PKCE.", http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_ = page.Execute(w, map[string]any{"Self": template.URL(r.URL.RequestURI()), "People": slices.Sorted(maps.Keys(i.People))})
}

// agree sends the browser back with a code.
func (i *Issuer) agree(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	code := i.grant(grant{
		person: r.PostFormValue("person"), challenge: q.Get("code_challenge"), redirect: q.Get("redirect_uri"), nonce: q.Get("nonce"), approved: true,
	})
	back := url.Values{"code": {code}, "state": {q.Get("state")}}
	http.Redirect(w, r, q.Get("redirect_uri")+"?"+back.Encode(), http.StatusSeeOther)
}

func (i *Issuer) grant(g grant) string {
	code := rand.Text()
	i.mu.Lock()
	defer i.mu.Unlock()
	i.grants[code] = g
	return code
}

// device begins a sign-in at another device. Approve ends it. It requires PKCE, as Keycloak can.
func (i *Issuer) device(w http.ResponseWriter, r *http.Request) {
	if r.PostFormValue("code_challenge_method") != "S256" {
		answer(w, http.StatusBadRequest, map[string]string{"error": "invalid_request", "error_description": "PKCE is required"})
		return
	}
	code := i.grant(grant{challenge: r.PostFormValue("code_challenge")})
	answer(w, http.StatusOK, map[string]any{
		"device_code": code, "user_code": code[:8], "verification_uri": i.URL + "/activate", "expires_in": 600, "interval": 1,
	})
}

// Approve lets somebody in on all devices that wait, and returns how many there are.
func (i *Issuer) Approve(person string) (n int) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for code, g := range i.grants {
		if !g.approved {
			i.grants[code] = grant{person: person, challenge: g.challenge, approved: true}
			n++
		}
	}
	return n
}

// token exchanges a code, a device code or a refresh token, each of which counts once.
func (i *Issuer) token(w http.ResponseWriter, r *http.Request) {
	refuse := func(reason string) {
		i.refused.Add(1)
		answer(w, http.StatusBadRequest, map[string]string{"error": reason})
	}
	code := r.PostFormValue("code") + r.PostFormValue("device_code") + r.PostFormValue("refresh_token")
	i.mu.Lock()
	g, known := i.grants[code]
	if g.approved {
		delete(i.grants, code)
	}
	i.mu.Unlock()
	sum := sha256.Sum256([]byte(r.PostFormValue("code_verifier")))
	switch {
	case !known:
		refuse("invalid_grant")
		return
	case !g.approved:
		refuse("authorization_pending")
		return
	case r.PostFormValue("grant_type") != "refresh_token" &&
		(g.challenge != base64.RawURLEncoding.EncodeToString(sum[:]) || g.redirect != r.PostFormValue("redirect_uri")):
		refuse("invalid_grant")
		return
	}
	claims := maps.Clone(i.People[g.person])
	if claims == nil {
		claims = map[string]any{}
	}
	claims["sub"] = g.person
	if g.nonce != "" {
		claims["nonce"] = g.nonce
	}
	answer(w, http.StatusOK, map[string]any{
		"access_token": rand.Text(), "token_type": "Bearer", "expires_in": int(i.Life.Seconds()), "id_token": i.Token(claims),
		"refresh_token": i.grant(grant{person: g.person, approved: true}),
	})
}

// Refused returns how many requests for a token were refused.
func (i *Issuer) Refused() int64 { return i.refused.Load() }

// revoke makes a refresh token invalid, as in RFC 7009.
func (i *Issuer) revoke(w http.ResponseWriter, r *http.Request) {
	if r.PostFormValue("client_id") != i.ClientID {
		answer(w, http.StatusUnauthorized, map[string]string{"error": "invalid_client"})
		return
	}

	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.grants, r.PostFormValue("token"))
}

// Sessions returns how many of a person's refresh tokens and codes are valid.
func (i *Issuer) Sessions(person string) (n int) {
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, g := range i.grants {
		if g.person == person {
			n++
		}
	}
	return n
}

// EndSessions makes all of a person's refresh tokens invalid.
func (i *Issuer) EndSessions(person string) {
	i.mu.Lock()
	defer i.mu.Unlock()
	maps.DeleteFunc(i.grants, func(_ string, g grant) bool { return g.person == person })
}
