package nodetest_test

import (
	"archive/zip"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/nodetest"
)

const docxType = "application/vnd.openxmlformats-officedocument.wordprocessingml.document"

// wordFile returns a DOCX file with one paragraph. Word splits a text into runs anywhere.
func wordFile(t *testing.T, runs ...string) []byte {
	t.Helper()
	var file bytes.Buffer
	archive := zip.NewWriter(&file)

	fmt.Fprintf(result(archive.Create("word/document.xml"))(t),
		`<w:document xmlns:w="http://schemas.openxmlformats.org/wordprocessingml/2006/main"><w:body><w:p>%s</w:p></w:body></w:document>`,
		`<w:r><w:t xml:space="preserve">`+strings.Join(runs, `</w:t></w:r><w:r><w:t xml:space="preserve">`)+`</w:t></w:r>`)
	result(0, archive.Close())(t)
	return file.Bytes()
}

func withFile(fileID string) client.RunCreate {
	parts := []client.InputPart{{Type: "file", FileID: fileID}, {Type: "text", Text: "Repeat it."}}
	return client.RunCreate{Input: client.Text{Type: "messages", Messages: []client.InputMessage{{Role: "user", Content: parts}}}}
}

// stopRedacting removes the ruleset of a route.
func stopRedacting(t *testing.T, at *client.Client, routeID string) {
	t.Helper()
	route := result(at.GetRoute(t.Context(), routeID))(t)
	route.Redact = ""
	route.RestoreValues = false
	route.Explicit.Redact = true
	result(at.PutRoute(t.Context(), route.ID, *route))(t)
}

// Models and rulesets get the text of an Office file, and a redacting route sends only that text.
//
// Requirements: B4, P5.
func TestOfficeFiles(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	p := purchase{newCompany(t, network, "acme"), newCompany(t, network, "globex")}
	pair(t, p.acme.node, p.globex.node)

	p.acme.put(t, "agt_own", hostedRef)
	p.buy(t, "agt_redacted", hostedRef, client.OfferUse{})
	p.buy(t, "agt_plain", hostedRef, client.OfferUse{})
	stopRedacting(t, p.acme.Client, "rte_globex_agt_plain")

	// The paragraph is longer than a passage, and every cut would split a value or lose a space.
	half := len(annAddress) / 2
	text := strings.Repeat(annAddress+",", 300) + " Call " + annPhone
	content := wordFile(t, annAddress[:half], text[half:])
	claim := result(p.acme.CreateFile(t.Context(), "Claim.DOCX", content))(t)
	damaged := result(p.acme.CreateFile(t.Context(), "damaged.docx", content[:len(content)/2]))(t)

	wantText := func(t *testing.T, r *client.Run) {
		t.Helper()
		if r.Output == nil || !strings.Contains(r.Output.Text, text) {
			t.Fatalf("got %s, want the file's text in the answer", jsonOf(t, r))
		}
	}
	sentFile := func(t *testing.T, runID string) (bytes int64) {
		t.Helper()
		for record, err := range p.globex.Audit(client.AuditFilter{Action: "file.", Newest: true}).All(t.Context()) {
			result(0, err)(t)
			if size, has := record.Details["bytes"].(float64); has {
				return int64(size)
			}
		}
		t.Fatalf("the seller of %s has no record of a file", runID)
		return 0
	}

	t.Run("a local run", func(t *testing.T) {
		wantText(t, p.acme.run(t, "agt_own", withFile(claim.ID)))
		if read := p.acme.model.take(); anyContact.MatchString(read) || !anyPlaceholder.MatchString(read) {
			t.Errorf("the hosted model got %q, want placeholders and no value", read)
		}
	})

	t.Run("a redacting route", func(t *testing.T) {
		r := p.acme.run(t, "agt_redacted", withFile(claim.ID))
		wantText(t, r)

		read := p.globex.model.take()
		if anyContact.MatchString(read) || strings.Count(read, "@hidden.example.com") != 300 {
			t.Fatalf("the seller's model got %q, want 300 placeholders for addresses and no value", read)
		}

		sent := strings.Repeat("[EMAIL_abcdefghijkl],", 300) + " Call [PHONE_abcdefghijkl]"
		if got := sentFile(t, r.ID); got != int64(len(sent)) {
			t.Errorf("the seller got a file of %d bytes, want only the redacted text of %d", got, len(sent))
		}
	})

	t.Run("a route without redaction", func(t *testing.T) {
		r := p.acme.run(t, "agt_plain", withFile(claim.ID))
		wantText(t, r)
		if got := sentFile(t, r.ID); got != claim.Bytes {
			t.Errorf("the seller got a file of %d bytes, want the original of %d", got, claim.Bytes)
		}
	})

	t.Run("a damaged file", func(t *testing.T) {
		_, err := p.acme.CreateRun(t.Context(), "agt_own", withFile(damaged.ID))
		if !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != "input.messages[0].content[0].file_id" {
			t.Errorf("got the error %v, want a refusal of the file", err)
		}

		p.globex.model.take()
		for agentID, code := range map[string]fault.Code{"agt_redacted": fault.PolicyBlocked, "agt_plain": fault.InvalidRequest} {
			r := p.acme.run(t, agentID, withFile(damaged.ID))
			if r.Error == nil || r.Error.Code != code || !strings.Contains(r.Error.Message, "damaged.docx can't be read") || r.Usage.CostUSD != 0 {
				t.Errorf("%s: got %s, want the error %s about the file, and no fee", agentID, jsonOf(t, r), code)
			}
		}
		if read := p.globex.model.take(); read != "" {
			t.Errorf("the seller's model got %q, want no call", read)
		}
	})

	t.Run("model calls", func(t *testing.T) {
		encoded := base64.StdEncoding.EncodeToString(content)
		inline := fmt.Sprintf(`"filename":"claim.docx","file_data":"data:%s;base64,%s"`, docxType, encoded)

		for _, model := range []string{"openai/gpt-4o", "agent/agt_own"} {
			for _, c := range []struct{ path, members string }{
				{"/v1/chat/completions", `"messages":[{"role":"user","content":[{"type":"file","file":{` + inline + `}}]}]`},
				{"/v1/chat/completions", `"messages":[{"role":"user","content":[{"type":"file","file":{"file_id":"` + claim.ID + `"}}]}]`},
				{"/v1/responses", `"input":[{"role":"user","content":[{"type":"input_file",` + inline + `}]}]`},
				{"/v1/messages", `"max_tokens":9000,"messages":[{"role":"user","content":[{"type":"document",` +
					`"source":{"type":"base64","media_type":"` + docxType + `","data":"` + encoded + `"}}]}]`},
			} {
				body := json.RawMessage(fmt.Sprintf(`{"model":%q,%s}`, model, c.members))
				answer, err := p.acme.Do(t.Context(), client.Request{Method: "POST", Path: c.path, Body: body, Slow: true})
				if err != nil || !strings.Contains(string(answer.Body), text) {
					t.Errorf("%s at %s: got the error %v and %.500s, want the file's text", model, c.path, err, jsonOf(t, answer))
				}
			}
		}
	})

	t.Run("a stored response", func(t *testing.T) {
		p.acme.putRuleset(t, "pol_marks", `"redact":["email"]`)
		result(p.acme.UpdateTenant(t.Context(), tenant, client.TenantUpdate{DefaultPolicyID: client.Some("pol_marks")}))(t)

		encoded := base64.StdEncoding.EncodeToString(wordFile(t, "The claimant is "+annAddress))
		result(0, p.acme.send(t, "POST", "/v1/responses", `{"model":"openai/gpt-4o","store":true,
			"input":[{"role":"user","content":[{"type":"input_file","filename":"stored.docx","file_data":%q}]}]}`, encoded))(t)

		var export strings.Builder
		result(0, p.acme.ExportTenant(t.Context(), tenant, &export))(t)
		var stored string
		for line := range strings.Lines(export.String()) {
			if strings.Contains(line, "stored.docx") && strings.Contains(line, "media_type") {
				stored += line
			}
		}
		if !strings.Contains(stored, "text/markdown") || strings.Contains(stored, docxType) {
			t.Errorf("got the stored input %.2000s, want only the file's text", stored)
		}
	})
}
