package bedrock_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/modeltest"
	"github.com/nexixai/agentos/model/provider/bedrock"
	"github.com/nexixai/agentos/model/provider/transport"
	"github.com/nexixai/agentos/tests/fake/vendors"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestProvider_Conformance runs the suite that all backends pass.
//
// Requirements: A3, B2, Q2.
func TestProvider_Conformance(t *testing.T) {
	server := MustStub(t)
	modeltest.Conformance(t, func(t *testing.T) modeltest.Subject {
		return modeltest.Subject{
			Provider: MustProvider(t, bedrock.Options{Options: transport.Options{BaseURL: server.URL}}), ChatModel: "echo-1", EmbedModel: embedModel,
		}
	})
}

// The credentials of an AWS user sign each request, also for models whose name has characters to be escaped.
func TestChat_Signed(t *testing.T) {
	s := vendors.Start(t, "bedrock")
	chat := func(key string) error {
		p := MustProvider(t, bedrock.Options{Options: transport.Options{BaseURL: s.URL, Key: transport.FixedKey(key)}, Region: "eu-central-1"})
		_, err := p.Chat(t.Context(), "amazon.nova-pro-v1:0", modeltest.Say("hi"), func(model.Delta) error { return nil })
		return err
	}
	if err := chat(vendors.AccessKeyID + ":" + vendors.SecretAccessKey); err != nil {
		t.Error(err)
	}
	if err := chat(vendors.AccessKeyID + ":" + vendors.SecretAccessKey + ":temporary/token=="); err != nil {
		t.Errorf("with a token: %v", err)
	}
	if err := chat(vendors.AccessKeyID + ":wrong"); !fault.Is(err, fault.Unavailable) || model.ScopeOf(err) != model.ScopeBackend {
		t.Errorf("a wrong secret: %v", err)
	}
}

// A secret that is corrected in a key's file applies to the next request.
func TestChat_CorrectedSecret(t *testing.T) {
	secret := "wrong"
	key := func(context.Context, *transport.RefusedKey) (string, error) {
		return vendors.AccessKeyID + ":" + secret, nil
	}
	s := vendors.Start(t, "bedrock")
	p := MustProvider(t, bedrock.Options{Options: transport.Options{BaseURL: s.URL, Key: key}, Region: "eu-central-1"})

	if _, err := p.Chat(t.Context(), "amazon.nova-pro-v1:0", modeltest.Say("hi"), nil); err == nil {
		t.Fatal("a wrong secret was accepted")
	}

	secret = vendors.SecretAccessKey
	if _, err := p.Chat(t.Context(), "amazon.nova-pro-v1:0", modeltest.Say("hi"), nil); err != nil {
		t.Error(err)
	}
}

// hosts answers every request with the URL that it was sent to, as an error.
type hosts struct{}

func (hosts) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := json.Marshal(map[string]string{"message": r.URL.String()})
	return &http.Response{StatusCode: 400, Header: http.Header{"X-Amzn-Errortype": {"ValidationException"}}, Body: io.NopCloser(strings.NewReader(string(body)))}, nil
}

// Models and their lists have different hosts, which the region determines.
func TestNew_Region(t *testing.T) {
	p := MustProvider(t, bedrock.Options{Options: transport.Options{Transport: hosts{}}, Region: "eu-central-1"})
	_, err := p.Chat(t.Context(), "a:0", modeltest.Say("hi"), nil)
	if !strings.Contains(err.Error(), "https://bedrock-runtime.eu-central-1.amazonaws.com/model/a%3A0/converse") {
		t.Error(err)
	}
	if _, err = p.Models(t.Context()); !strings.Contains(err.Error(), "https://bedrock.eu-central-1.amazonaws.com/foundation-models") {
		t.Error(err)
	}
	if _, err := bedrock.New(bedrock.Options{}); err == nil || !strings.Contains(err.Error(), "region") {
		t.Errorf("without a region: %v", err)
	}
}

// reply is the transport of a service that always answers the same.
type reply string

func (r reply) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(string(r)))}, nil
}

func frames(list ...[]byte) (b reply) {
	for _, f := range list {
		b += reply(f)
	}
	return b
}

func delta(d map[string]any) []byte { return frame("contentBlockDelta", map[string]any{"delta": d}) }

func TestChat_Stream(t *testing.T) {
	thought := func(name, value string) []byte {
		return delta(map[string]any{"reasoningContent": map[string]any{name: value}})
	}
	call := frame("contentBlockStart", map[string]any{"start": map[string]any{"toolUse": map[string]any{"toolUseId": "t", "name": "write"}}})
	stop := frame("contentBlockStop", map[string]any{})
	end := func(reason string) []byte { return frame("messageStop", map[string]any{"stopReason": reason}) }
	damaged := end("end_turn")
	damaged[len(damaged)-5]++
	for name, c := range map[string]struct {
		answer       reply
		finish, args string
		state        string
		code         fault.Code
	}{
		"reasoning": {
			frames(thought("text", "hm"), thought("text", "m"), thought("signature", "sig"), stop, thought("redactedContent", "AAE="), stop, delta(map[string]any{"text": "yes"}), stop, end("end_turn")),
			"stop", "", `[{"own":{"reasoningContent":{"reasoningText":{"text":"hmm","signature":"sig"}}}},{"own":{"reasoningContent":{"redactedContent":"AAE="}}},{"text":3}]`, "",
		},
		"cut call":       {frames(call, delta(map[string]any{"toolUse": map[string]any{"input": `{"text":"On`}}), stop, end("max_tokens")), "length", `{"text":"On`, "", ""},
		"empty call":     {frames(call, stop, end("tool_use")), "tool_calls", "{}", "", ""},
		"filtered":       {frames(end("guardrail_intervened")), "content_filter", "", "", ""},
		"malformed":      {frames(call, end("malformed_tool_use")), "", "", "", fault.Unavailable},
		"broken off":     {frames(stop), "", "", "", fault.Unavailable},
		"half a frame":   {frames(stop) + reply(end("end_turn")[:20]), "", "", "", fault.Unavailable},
		"cut at a field": {frames(end("end_turn")) + reply(stop[:12]), "", "", "", fault.Unavailable},
		"huge frame":     {frames(delta(map[string]any{"text": strings.Repeat("a", 2<<20)}), end("end_turn")), "", "", "", fault.Unavailable},
		"huge headers":   {frames(frame(strings.Repeat("a", 20<<10), nil), end("end_turn")), "", "", "", fault.Unavailable},
		"damaged":        {frames(damaged), "", "", "", fault.Unavailable},
		"no frames":      {"<html><body>Welcome</body></html>", "", "", "", fault.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			p := MustProvider(t, bedrock.Options{Options: transport.Options{Transport: c.answer}, Region: "r"})
			resp, err := p.Chat(t.Context(), "m", modeltest.Say("hi"), func(model.Delta) error { return nil })
			if fault.CodeOf(err) != c.code {
				t.Fatal(err)
			}
			if c.code != "" {
				return
			}
			args, state := "", ""
			for _, call := range resp.Message.ToolCalls {
				args = string(call.Arguments)
			}
			if resp.Message.Vendor != nil {
				state = string(resp.Message.Vendor.Data)
			}
			if resp.FinishReason != c.finish || args != c.args || state != c.state {
				t.Errorf("finish %q, arguments %s, state %s", resp.FinishReason, args, state)
			}
		})
	}
}

// A model that can't stream, or can't use tools then, answers in one piece.
func TestChat_NoStream(t *testing.T) {
	var paths []string
	server := MustStub(t)
	p := MustProvider(t, bedrock.Options{Options: transport.Options{BaseURL: server.URL, Transport: refuseStreams{&paths}}})
	for range 2 {
		said := ""
		resp, err := p.Chat(t.Context(), "echo-1", modeltest.Say("hi"), func(d model.Delta) error { said += d.Text; return nil })
		if err != nil || said != "echo: hi" || resp.Message.Content != said {
			t.Errorf("%q, %+v, %v", said, resp, err)
		}
	}
	if got := strings.Join(paths, " "); got != "converse-stream converse converse" {
		t.Errorf("paths %s", got)
	}
}

type refuseStreams struct{ paths *[]string }

func (r refuseStreams) RoundTrip(req *http.Request) (*http.Response, error) {
	path := req.URL.Path[strings.LastIndex(req.URL.Path, "/")+1:]
	*r.paths = append(*r.paths, path)
	if path == "converse" {
		return http.DefaultTransport.RoundTrip(req)
	}
	return &http.Response{
		StatusCode: 400, Header: http.Header{"X-Amzn-Errortype": {"ValidationException"}},
		Body: io.NopCloser(strings.NewReader(`{"message":"This model doesn't support tool use in streaming mode."}`)),
	}, nil
}

func FuzzChat(f *testing.F) {
	f.Add(frame("messageStop", map[string]any{"stopReason": "end_turn"}))
	f.Add(append(frame("contentBlockStart", map[string]any{"start": map[string]any{"toolUse": map[string]any{"name": "x"}}}), frame("contentBlockStop", nil)...))
	f.Fuzz(func(t *testing.T, raw []byte) {
		p, err := bedrock.New(bedrock.Options{Options: transport.Options{Transport: reply(raw)}, Region: "r"})
		if err != nil {
			t.Fatal(err)
		}
		for _, sink := range []func(model.Delta) error{nil, func(model.Delta) error { return nil }} {
			if resp, err := p.Chat(t.Context(), "m", modeltest.Say("hi"), sink); err == nil && resp.FinishReason == "" {
				t.Errorf("%+v", resp)
			}
		}
	})
}

// FuzzChat_Frame puts arbitrary headers into frames whose checksums are right, which a fuzzer wouldn't find.
func FuzzChat_Frame(f *testing.F) {
	f.Add([]byte("\x0d:message-type\x07\x00\x05event\x0b:event-type\x07\x00\x0bmessageStop"), []byte(`{"stopReason":"end_turn"}`))
	f.Add([]byte("\x02:a\x00\x02:b\x08\x00\x00\x00\x00\x00\x00\x00\x00"), []byte("{}"))
	f.Add([]byte("\xff"), []byte(""))
	f.Fuzz(func(t *testing.T, headers, payload []byte) {
		p, err := bedrock.New(bedrock.Options{Options: transport.Options{Transport: reply(seal(headers, payload))}, Region: "r"})
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := p.Chat(t.Context(), "m", modeltest.Say("hi"), func(model.Delta) error { return nil }); err == nil && resp.FinishReason == "" {
			t.Errorf("%+v", resp)
		}
	})
}
