package federation_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// signedText is a card or a message, as the appendix describes it.
type signedText struct {
	Payload   []byte        `json:"payload"`
	Signature nodeSignature `json:"signature"`
}

type nodeSignature struct {
	Value       []byte `json:"value"`
	Certificate []byte `json:"certificate"`
	CA          []byte `json:"ca"`
}

func hexSum(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

func (s *stub) caFingerprint() string { return hexSum(s.listenerCert.Certificate[1]) }

func (s *stub) signText(label, payload string) signedText {
	s.t.Helper()
	sum := sha256.Sum256([]byte(label + "\n" + payload))
	value, err := ecdsa.SignASN1(rand.Reader, s.listenerCert.PrivateKey.(*ecdsa.PrivateKey), sum[:])
	if err != nil {
		s.t.Fatal(err)
	}
	return signedText{[]byte(payload), nodeSignature{value, s.listenerCert.Certificate[0], s.listenerCert.Certificate[1]}}
}

// card invents a card under the stub's CA, which was issued a moment ago.
func (s *stub) card(name, address string, life time.Duration, titles ...string) signedText {
	offers, _ := json.Marshal(titles)
	issued := time.Now().Add(-10 * time.Second).UTC()
	return s.signText("agentos card 1", fmt.Sprintf(
		`{"organization":%q,"trust_domain":%q,"cluster_id":"clu_x","fingerprint":%q,"addresses":[%q],`+
			`"offers":%s,"issued_at":%q,"expires_at":%q}`,
		name, s.domain, s.caFingerprint(), address, offers, issued.Format(time.RFC3339), issued.Add(life).Format(time.RFC3339)))
}

// message invents a request or an answer of name, under the stub's CA. url may be "".
func (s *stub) message(kind, name, peeringID, url string, to *firm) signedText {
	form := 1
	if url != "" {
		form = 2
	}
	text := fmt.Appendf(nil, `{"v":%d,"p":%q,"o":%q,"d":%q,"c":"clu_x","a":[%q],"f":%q,"e":%d,"u":%q,"s":%q}`,
		form, peeringID, name, s.domain, s.addr, s.caFingerprint(), time.Now().Add(time.Hour).Unix(), url, strings.Repeat("A", 43))
	return s.signText("agentos introduction 1", fmt.Sprintf(
		`{"type":%q,"to":%q,"to_fingerprint":%q,"invitation":%q,"issued_at":%q}`,
		kind, to.Organization, to.fingerprint(), "aiv_"+base64.RawURLEncoding.EncodeToString(text),
		time.Now().Format(time.RFC3339Nano)))
}

// calls makes a request to a federation listener with the stub's certificate.
func (s *stub) calls(to *firm, method, path string, body any) harness.Answer {
	s.t.Helper()
	raw, _ := json.Marshal(body)
	r, err := http.NewRequest(method, "https://"+to.Nodes[0].FederationAddr()+path, bytes.NewReader(raw))
	if err != nil {
		s.t.Fatal(err)
	}
	config := &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{s.listenerCert}}
	client := &http.Client{Timeout: bound, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: config}}
	resp, err := client.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	return harness.Answer{Status: resp.StatusCode, Body: answer}
}

// passesOn makes the stub announce and serve cards.
func (s *stub) passesOn(digest string, own *signedText, others ...signedText) {
	digests := harness.Decode(fmt.Appendf(nil, `{"own":"own","others":%q}`, digest))
	cards := struct {
		Card    *signedText  `json:"card,omitempty"`
		Others  []signedText `json:"others"`
		Digests any          `json:"digests"`
	}{own, others, digests}
	s.set(func() {
		s.caps["cards"] = digests
		s.instead["/v1/peer/cards"] = func(w http.ResponseWriter, _ *http.Request) { s.reply(w, "cards", cards) }
	})
}

// redeems tries to join with the invitation in a message, in the name of card's owner, and with the stub's
// own address. sign returns the signature for a proof.
func (s *stub) redeems(at *firm, m, card signedText, sign func(proof string) *nodeSignature) int {
	s.t.Helper()
	text := harness.Answer{Body: m.Payload}.Str("invitation")
	raw, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(text, "aiv_"))
	inv, who := harness.Answer{Body: raw}, harness.Answer{Body: card.Payload}
	secret, _ := base64.RawURLEncoding.DecodeString(inv.Str("s"))
	key := tag(secret, "agentos invitation key 1", strings.Replace(string(raw), `,"s":"`+inv.Str("s")+`"`, "", 1))
	name, domain, cluster, ca := who.Str("organization"), who.Str("trust_domain"), who.Str("cluster_id"), who.Str("fingerprint")
	proof := hex.EncodeToString(tag(key, "agentos invitation proof 1", inv.Str("p"), inv.Str("f"), inv.Str("c"),
		name, domain, cluster, ca, "n", s.addr))
	signature, _ := json.Marshal(sign(proof))
	return s.calls(at, "POST", "/v1/federation/peerings:join", json.RawMessage(fmt.Sprintf(
		`{"peering_id":%q,"organization":%q,"trust_domain":%q,"cluster_id":%q,"fingerprint":%q,"bundle":%q,`+
			`"addresses":[%q],"nonce":"n","proof":%q,"signature":%s}`,
		inv.Str("p"), name, domain, cluster, ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: card.Signature.CA}),
		s.addr, proof, signature,
	))).Status
}

// hostileIntroducer is a stub that is paired with globex and initech, and has initech's real card.
type hostileIntroducer struct {
	*stub
	// forger is a second CA of the introducer, for what it invents.
	forger          *stub
	globex, initech *firm
	real            signedText
	// bait is the address on invented cards, and dialled counts the requests that arrive there.
	bait    string
	dialled atomic.Int64
	// caught is the last message that the stub was asked to relay.
	caught atomic.Pointer[signedText]
}

const introductionsPath = "/v1/peer/introductions"

// TestDiscovery_HostileIntroducer: an introducer can invent cards and requests, and gains nothing by it.
//
// Requirements: P12.
func TestDiscovery_HostileIntroducer(t *testing.T) {
	t.Parallel()
	h := &hostileIntroducer{stub: newStub(t, "hub"), globex: newFirm(t, "globex", 1), initech: newFirm(t, "initech", 1)}
	h.forger = newStub(t, "forged")
	h.bait = countConnections(t, &h.dialled)
	h.set(func() {
		h.caps["supports"].(map[string]any)["introductions"] = true
		// The stub's own handlers know only the partner that it joined last.
		h.instead["/v1/peer/info"] = func(w http.ResponseWriter, _ *http.Request) { h.reply(w, "peer", h.info) }
		h.instead["/v1/peer/capabilities"] = func(w http.ResponseWriter, _ *http.Request) { h.reply(w, "capabilities", h.caps) }
		h.instead[introductionsPath] = func(w http.ResponseWriter, r *http.Request) {
			m := new(signedText)
			_ = json.NewDecoder(r.Body).Decode(m)
			h.caught.Store(m)
			w.WriteHeader(http.StatusNoContent)
		}
	})
	for _, f := range []*firm{h.globex, h.initech} {
		h.accept(f.admin.Want(t, 201, "POST", "/v1/federation/peerings", nil).Str("token"))
	}
	if a := h.calls(h.initech, "GET", "/v1/peer/cards", nil); a.Status != 200 || a.At("cards.card") != nil {
		t.Errorf("cards without consent: %d %s", a.Status, a.Body)
	}
	if a := h.calls(h.initech, "POST", introductionsPath, h.forger.message("request", "x", "prg_x", "", h.initech)); a.Status != 404 {
		t.Errorf("a request without consent: %d %s", a.Status, a.Body)
	}
	h.initech.runs(0, "peerings introduce hub --me")
	if !harness.Poll(bound, 50*time.Millisecond, func() bool {
		raw, _ := json.Marshal(h.calls(h.initech, "GET", "/v1/peer/cards", nil).At("cards.card"))
		return json.Unmarshal(raw, &h.real) == nil && h.real.Payload != nil
	}) {
		t.Fatal("initech gives no card")
	}
	h.badCards(t)
	h.stealsInvitation(t)
	h.floods(t)
	if n := h.dialled.Load(); n != 0 {
		t.Errorf("%d connections were made for cards", n)
	}
}

// countConnections returns the address of a server that only counts connections.
func countConnections(t *testing.T, count *atomic.Int64) string {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ConnState = func(net.Conn, http.ConnState) { count.Add(1) }
	server.Start()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// introducedAt returns the names on the cards that an organisation lists.
func introducedAt(t *testing.T, f *firm) (names []string) {
	t.Helper()
	for cursor := ""; ; {
		a := f.admin.Want(t, 200, "GET", "/v1/federation/peers?limit=500&cursor="+cursor, nil)
		for _, p := range a.At("peers").([]any) {
			if harness.At(p, "source") == "gossip" {
				names = append(names, harness.At(p, "organization").(string))
			}
		}
		if cursor = a.Str("next_cursor"); cursor == "" {
			return names
		}
	}
}

func (h *hostileIntroducer) badCards(t *testing.T) {
	altered := h.real
	altered.Payload = bytes.Replace(altered.Payload, []byte(`"initech"`), []byte(`"altered"`), 1)
	stolen := h.forger.signText("agentos card 1", strings.Replace(string(h.real.Payload), `"initech"`, `"resigned"`, 1))
	h.passesOn("first", nil, h.real, altered, stolen,
		h.forger.card("initech", h.bait, time.Hour), h.forger.card("Globex", h.bait, time.Hour),
		h.forger.card("invented", h.bait, time.Hour, "\x1b[2Jred\nline\u202e"),
		h.forger.card("expired", h.bait, time.Second), h.forger.card("eternal", h.bait, 8*24*time.Hour),
		h.forger.card("oversized", h.bait, time.Hour, slices.Repeat([]string{strings.Repeat("x", 80)}, 40)...),
		h.forger.card("$(reboot)", h.bait, time.Hour), h.forger.card("--url", h.bait, time.Hour),
		h.forger.card("url", "http://"+h.bait, time.Hour),
	)
	h.globex.sees("invented", h.forger.caFingerprint())
	if got, want := introducedAt(t, h.globex), []string{"Globex", "initech", "initech", "invented"}; !slices.Equal(got, want) {
		t.Errorf("globex lists the cards %v, want %v", got, want)
	}
	out := tryOperate(t, h.globex.Nodes[0], h.globex.admin.Key, "peers", "list").Stdout + h.globex.runs(0, "peers get invented")
	if strings.ContainsAny(out, "\x1b\u202e") || strings.Contains(out, "red\nline") || strings.Count(out, "conflict") != 3 {
		t.Errorf("want three conflicts, and no control characters: %q", out)
	}
	mentions(t, h.globex.runs(5, "peerings request initech --via hub"), "Several introduced organisations use the name", "--expect-fingerprint")

	// The answer to a request for an invented card can't send globex to a URL.
	asked := h.globex.admin.Want(t, 201, "POST", "/v1/federation/peering-requests",
		harness.JSON(`{"organization":"invented","via":"hub"}`))
	for peeringID, want := range map[string]int{asked.Str("peering.peering_id"): 409, "prg_unasked": 404} {
		a := h.calls(h.globex, "POST", introductionsPath, h.forger.message("answer", "invented", peeringID, "http://"+h.bait, h.globex))
		if a.Status != want {
			t.Errorf("an answer with a URL for %s: %d %s", peeringID, a.Status, a.Body)
		}
	}
}

func (h *hostileIntroducer) stealsInvitation(t *testing.T) {
	h.globex.runs(0, "peerings request initech --via hub --expect-fingerprint %s", h.initech.fingerprint())
	request := *h.caught.Load()
	own := func(proof string) *nodeSignature { return new(h.forger.signText("agentos join 1", proof).Signature) }
	none := func(string) *nodeSignature { return nil }
	attempts := func(when string) {
		for how, status := range map[string]int{
			"with its own CA":                      h.redeems(h.globex, request, h.forger.card("initech", h.addr, time.Hour), own),
			"with initech's CA":                    h.redeems(h.globex, request, h.real, none),
			"with that CA and its own signature":   h.redeems(h.globex, request, h.real, own),
			"with the signature of initech's card": h.redeems(h.globex, request, h.real, func(string) *nodeSignature { return &h.real.Signature }),
		} {
			if status != 403 {
				t.Errorf("%s, the introducer joins %s: %d", when, how, status)
			}
		}
	}
	attempts("before initech")
	h.globex.awaits("audits the reason", "/v1/admin/audit?tenant_id=platform&action=peering.join", func(a harness.Answer) bool {
		return strings.Contains(string(a.Body), "the invitation is restricted to initech")
	})

	altered := request
	altered.Payload = bytes.Replace(request.Payload, []byte(`"request"`), []byte(`"answer"`), 1)
	deliver := func(want int, m signedText) {
		t.Helper()
		if a := h.calls(h.initech, "POST", introductionsPath, m); a.Status != want {
			t.Errorf("%d, want %d: %s", a.Status, want, a.Body)
		}
	}
	deliver(400, altered)
	deliver(400, h.forger.message("request", "globex", "acme", "", h.initech)) // an id that is somebody's name
	deliver(204, h.forger.message("request", "globex", "prg_false", "", h.initech))
	accept := "peerings accept --request globex --expect-fingerprint " + h.globex.fingerprint()
	mentions(t, h.initech.runs(4, "%s", accept), "is forged or out of date")
	deliver(204, request)
	deliver(204, request)
	h.initech.runs(0, "%s", accept)
	deliver(409, request)
	attempts("after initech")

	// One hop: globex passes on neither the hub's cards nor its messages, and no false card of the hub itself.
	h.globex.runs(0, "peerings introduce initech --others")
	h.globex.runs(0, "peerings introduce hub --others")
	if a := h.calls(h.globex, "POST", introductionsPath, h.forger.message("request", "invented", "prg_y", "", h.initech)); a.Status != 403 {
		t.Errorf("globex relays a stranger's request: %d %s", a.Status, a.Body)
	}
	h.initech.reaches("globex")
	mentions(t, h.initech.runs(3, "peerings request invented --via globex"), "globex has not introduced organisation invented")
}

func (h *hostileIntroducer) floods(t *testing.T) {
	refused := 0
	for i := range 25 {
		m := h.forger.message("request", fmt.Sprint("asker", i), fmt.Sprint("prg_", i), "", h.initech)
		if h.calls(h.initech, "POST", introductionsPath, m).Status == 429 {
			refused++
		}
	}
	if open := len(h.initech.requests()); open != 20 || refused != 5 {
		t.Errorf("of 25 requests, %d are open and %d were refused", open, refused)
	}
	h.initech.runs(0, "peerings suspend hub")
	hidden := h.initech.requests()
	h.initech.runs(0, "peerings resume hub")
	h.initech.runs(0, "peerings introduce hub --me --withdraw")
	if left := h.initech.requests(); len(hidden)+len(left) > 0 {
		t.Errorf("%d requests are open during a suspension, and %d without consent", len(hidden), len(left))
	}

	var many []signedText
	for i := range 1100 {
		many = append(many, h.forger.card(fmt.Sprintf("many%04d", i), h.bait, time.Hour))
	}
	h.passesOn("second", new(h.forger.card("false", h.bait, time.Hour)), many...)
	h.globex.sees("many0000", h.forger.caFingerprint())
	if got := len(introducedAt(t, h.globex)); got != 1000 {
		t.Errorf("globex keeps %d of 1,100 cards", got)
	}
	mentions(t, h.globex.runs(0, "peers list"), "stk_hub hub", "stk_initech_1 initech")
	mentions(t, h.initech.runs(3, "peerings request false --via globex"), "globex has not introduced organisation false")
	h.globex.runs(0, "peerings delete hub --yes-really")
	h.globex.sees("many0000", "")
}
