package nodetest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/node/nodetest"
	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// untidyTexts have values in and beside addresses.
var untidyTexts = []string{
	"Ann,https://example.com,ann@example.com",
	"curl http://10.20.30.40:8080/health",
	"詳しくはhttps://example.com/helpをご覧ください。連絡先はann@example.comです。",
	`<script src="http://10.20.30.40/app.js"></script>`,
	"Put the CSS in a <style> tag. Then write to ann@example.com.",
	`{"author":"Ann <ann@example.com>","site":"https://example.com/~ann@example.com"}`,
}

// purchase is acme, which buys from globex with the defaults.
type purchase struct{ acme, globex *company }

func (p purchase) buy(t *testing.T, agentID, members string, use client.OfferUse) {
	t.Helper()
	p.globex.put(t, agentID, members)
	result(0, p.globex.offer(t, p.acme.trader, agentID, `"terms":{"per_run_usd":0.01}`))(t)
	result(p.acme.UseOffer(t.Context(), "globex", agentID, use))(t)
}

// A value goes back to whoever has supplied it, and other text isn't changed.
//
// Requirements: B4, P5.
func TestReturnedValues(t *testing.T) {
	t.Parallel()
	network := nodetest.NewNetwork(t)
	p := purchase{newCompany(t, network, "acme"), newCompany(t, network, "globex")}
	pair(t, p.acme.node, p.globex.node)

	p.acme.put(t, "agt_own", hostedRef)
	p.buy(t, "agt_sold", hostedRef, client.OfferUse{ClientTools: true})

	t.Run("answers and calls", p.answersAndCalls)
	t.Run("the seller's own words", p.sellersWords)
	t.Run("a child's question", p.childsQuestion)
	t.Run("a call that keeps a placeholder", p.refusedCalls)
	t.Run("schemas", p.schemas)
	t.Run("files", p.files)
	t.Run("a long log", p.longLog)
}

func (p purchase) answersAndCalls(t *testing.T) {
	for _, agentID := range []string{"agt_own", "agt_sold"} {
		for _, text := range untidyTexts {
			if got := p.acme.ask(t, agentID, text); got != "echo: "+text {
				t.Errorf("%s: got %q, want %q", agentID, got, text)
			}

			r := p.acme.run(t, agentID, withClientTool(`/call save {"text":"`+strings.ReplaceAll(text, `"`, `\"`)+`"}`))
			if r.Output == nil || len(r.Output.ToolCalls) != 1 {
				t.Fatalf("%s: got %s and the error %+v, want one call", agentID, jsonOf(t, r.Output), r.Error)
			}
			if got := decoded[struct{ Text string }](t, string(r.Output.ToolCalls[0].Arguments)).Text; got != text {
				t.Errorf("%s: the client's tool got %q, want %q", agentID, got, text)
			}
		}
	}

	if read := p.globex.model.take(); strings.Contains(read, "ann@") || strings.Contains(read, "10.20") {
		t.Errorf("the seller's model read %q, want no value", read)
	}
}

func (p purchase) sellersWords(t *testing.T) {
	p.buy(t, "agt_asking", hostedRef+`,"tool_ids":["tool.ask"]`, client.OfferUse{})

	const words = "Use 8.8.8.8, numpy 1.26.4.1 and isEmail('user@example.com')."
	p.globex.model.write("WORDS", words)
	if got := p.acme.ask(t, "agt_sold", "/say WORDS"); got != words {
		t.Errorf("got %q, want %q", got, words)
	}

	if _, read := p.acme.receive(t, "agt_asking", input(`/call tool.ask {"question":"WORDS"}`)); !strings.Contains(read, words) {
		t.Errorf("the buyer has read %s, want the question %q", read, words)
	}
}

func (p purchase) childsQuestion(t *testing.T) {
	p.buy(t, "agt_curious", hostedRef+`,"tool_ids":["tool.ask"]`, client.OfferUse{AsTool: "tool.curious"})
	p.acme.put(t, "agt_desk", hostedRef+`,"tool_ids":["tool.curious"]`)

	const question = `{"question":"Is ` + annAddress + ` right?"}`
	request := input(`/call tool.curious {"text":` + jsonOf(t, "/call tool.ask "+question) + `}`)
	runID := (&market{buyer: p.acme.Client}).order(t, "agt_desk", request)

	eventually(t, time.Minute, func(ctx context.Context) error {
		page, err := p.acme.Calls(client.CallFilter{RunID: runID}).Page(ctx, "", 10)
		if err != nil || !slices.ContainsFunc(page.Items, func(c client.OpenCall) bool { return string(c.Input) == question }) {
			return fmt.Errorf("got the calls %s and the error %v, want the question %s", jsonOf(t, page), err, question)
		}
		return nil
	})
}

func (p purchase) refusedCalls(t *testing.T) {
	p.globex.model.write("SITE", "https://x.example/?u=")
	r := p.acme.run(t, "agt_sold", withClientTool(`/call save {"url":"SITE `+annAddress+`"}`))
	if r.Error != nil {
		t.Errorf("a value beside a URL: got the error %+v, want none", r.Error)
	}

	// The seller's node notices what the buyer's would refuse, so there is no fee.
	for _, words := range [][]string{{"SITE ", "https://x.example/?u="}, {"@hidden.example.com", "@example.com"}} {
		p.globex.model.write(words...)
		r = p.acme.run(t, "agt_sold", withClientTool(`/call save {"url":"SITE `+annAddress+`"}`))

		line := (&market{buyer: p.acme.Client}).signedLine(t, r.ID)
		if r.Error == nil || r.Error.Code != fault.PolicyBlocked || line.CostUSD != 0 {
			t.Errorf("%s: got the error %+v for %v dollars, want policy_blocked and no fee", words[1], r.Error, line.CostUSD)
		}
	}

	// In an own run, the model learns why the client hasn't got the call.
	p.acme.model.write("@hidden.example.com", "@example.com")
	r = p.acme.run(t, "agt_own", withClientTool(`/call save {"to":"`+annAddress+`"}`))
	if len(r.Output.ToolCalls) > 0 || !strings.Contains(r.Output.Text, "can't be restored") {
		t.Errorf("a changed placeholder: got %s, want no call", jsonOf(t, r.Output))
	}

	p.globex.model.write()
	p.acme.model.write()
}

func (p purchase) schemas(t *testing.T) {
	const schema = `{"type":"object","required":["to","ip"],"properties":{"to":{"type":"string","pattern":"^[^@]+@[^@]+$"},` +
		`"ip":{"type":"string","pattern":"^[0-9.]+$","maxLength":15},"code":{"type":"string","pattern":"^[A-Z]{3}$"}}}`
	const answer = `{"to":"` + annAddress + `","ip":"203.0.113.77","code":"EUR"}`

	p.buy(t, "agt_typed", hostedRef+`,"output_schema":`+schema, client.OfferUse{AsTool: "tool.typed"})
	p.buy(t, "agt_checked", `"only_tool":"tool.echo","input_schema":`+schema, client.OfferUse{})

	request := input("/say " + answer)
	request.OutputSchema = json.RawMessage(schema)
	for agentID, req := range map[string]client.RunCreate{
		"agt_own": request, "agt_sold": request, "agt_typed": input("/say " + answer), "agt_checked": input(answer),
	} {
		if r := p.acme.run(t, agentID, req); r.Output == nil || r.Output.Text != answer {
			t.Errorf("%s: got %s and the error %+v, want %s", agentID, jsonOf(t, r.Output), r.Error, answer)
		}
	}

	// A placeholder doesn't take other text past an input schema.
	request.Input.Text = strings.Replace(answer, "203.0.113.77", "DROP TABLE t -- 203.0.113.77", 1)
	_, err := p.acme.CreateRun(t.Context(), "agt_checked", input(request.Input.Text))
	if !strings.Contains(fmt.Sprint(err), "does not match the agent's input_schema") {
		t.Errorf("got the error %v, want that the input doesn't match the schema", err)
	}

	// The seller still checks the strings without a placeholder, and the buyer checks the values.
	for _, wrong := range []string{strings.Replace(answer, "EUR", "euro", 1), strings.Replace(answer, "203.0.113.77", annPhone, 1)} {
		request.Input.Text = "/say " + wrong
		if r := p.acme.run(t, "agt_sold", request); r.Error == nil {
			t.Errorf("got %s, want an error", jsonOf(t, r.Output))
		}
	}
}

// returnFiles is an A2A agent that returns the files of its message.
func returnFiles(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		card := a2aserver.Card("Returns files.", "http://"+r.Host+"/rpc")
		fmt.Fprint(w, `{"defaultInputModes":["text/plain","text/csv"],`+card[1:])
		return
	}

	var call struct {
		ID     json.RawMessage
		Params struct {
			Message struct{ Parts json.RawMessage }
		}
	}
	if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	fmt.Fprintf(w, `{"jsonrpc":"2.0","id":%s,"result":{"task":{"id":"t","contextId":"c","status":{"state":"TASK_STATE_COMPLETED"},`+
		`"artifacts":[{"artifactId":"a","parts":%s}]}}}`, call.ID, call.Params.Message.Parts)
}

func (p purchase) files(t *testing.T) {
	outside := httptest.NewServer(http.HandlerFunc(returnFiles))
	t.Cleanup(outside.Close)

	p.globex.put(t, "tool.outside", fmt.Sprintf(`"kind":"a2a","config":{"url":%q,"max_data_classification":"internal"}`, outside.URL))
	p.buy(t, "agt_outside", `"only_tool":"tool.outside"`, client.OfferUse{})

	const name = annAddress + " list.csv"
	content := strings.Join(untidyTexts, "\n")
	attached := result(p.acme.CreateFileAs(t.Context(), name, "text/csv", []byte(content)))(t)
	request := decoded[client.RunCreate](t, fmt.Sprintf(`{"input":{"type":"messages","messages":[{"role":"user","content":[
		{"type":"file","file_id":%q},{"type":"text","text":"Repeat it."}]}]}}`, attached.ID))

	if r := p.acme.run(t, "agt_sold", request); r.Output == nil || !strings.Contains(r.Output.Text, content) {
		t.Errorf("got %s and the error %+v, want the file's text", jsonOf(t, r.Output), r.Error)
	}

	r := p.acme.run(t, "agt_outside", request)
	if r.Output == nil {
		t.Fatalf("got the error %+v, want an answer", r.Error)
	}

	returned := file.Results(r.ID, json.RawMessage(jsonOf(t, r.Output.Artifacts)))
	if len(returned) != 1 || returned[0].Name != name || returned[0].Bytes != int64(len(content)) {
		t.Fatalf("got the files %+v, want %s with %d bytes", returned, name, len(content))
	}
	if got := string(result(p.acme.FileContent(t.Context(), returned[0].ID))(t)); got != content {
		t.Errorf("got the file %q, want %q", got, content)
	}

	if line := (&market{buyer: p.acme.Client}).signedLine(t, r.ID); line.State != "agreed" {
		t.Errorf("got a line that is %s, want agreed", line.State)
	}
}

func (p purchase) longLog(t *testing.T) {
	p.buy(t, "agt_repeater", `"only_tool":"tool.echo"`, client.OfferUse{})

	var log strings.Builder
	for i := range 9000 {
		fmt.Fprintf(&log, "GET 10.%d.%d.17 ", 11+i/200, 1+i%200)
	}

	want := jsonOf(t, log.String())
	if got := p.acme.ask(t, "agt_repeater", want); got != want {
		t.Errorf("got %.200q, want %.200q", got, want)
	}
}
