package policy_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
	"github.com/nexixai/agentos/tests/seed"
)

// valueForm describes values of one type. In form, # is a digit from 1 to 8, * a letter or a digit,
// and ! the check digit of a card.
type valueForm struct{ typ, label, form string }

var valueForms = []valueForm{
	{policy.Email, "", "ann.****@example.com"},
	{policy.Phone, "", "2##-555-####"},
	{policy.Phone, "", "(2##) 555-####"},
	{policy.Phone, "", "+44 77## ######"},
	{policy.Phone, "", "+1 4## 555 ####"},
	{policy.Phone, "", "+4915#########"},
	{policy.Phone, "", "030 #######"},
	{policy.Phone, "", "06 ## ## ## ##"},
	{policy.Phone, "Phone: ", "6## ## ## ##"},
	{policy.Phone, "Tel. ", "(11) 9####-####"},
	{policy.Phone, "mobile_number=", "## ###"},
	{policy.Card, "", "4### #### #### ###!"},
	{policy.Card, "", "55##-####-####-###!"},
	{policy.Card, "", "37## ###### ####!"},
	{policy.Card, "", "81#############!"},
	{policy.IBAN, "", "DE89 3704 0044 0532 0130 00"},
	{policy.IBAN, "", "HN27JRPD50232693827350824285"},
	{policy.SSN, "", "5##-##-####"},
	{policy.SSN, "SSN: ", "5########"},
	{policy.IP, "", "203.#.1##.#"},
	{policy.IP, "", "2001:db8:#::##"},
	{policy.Secret, "", "sk-proj-###a****************"},
	{policy.Secret, "", "ajt_jtk_01M###********************.********-_********"},
	{policy.Secret, "", "ajn_eyJ###a****************"},
	{policy.Secret, "", "ajs_eyJ###a****************"},
	{policy.Secret, "", "aiv_eyJ###a****************"},
	{policy.Secret, "", "whsec_****+********/****************="},
	{policy.Secret, "AWS_SECRET_ACCESS_KEY=", "*************/*******+******************"},
	{policy.Secret, "", jwt},
	{policy.Secret, "", pemKey},
	{"custom:case", "", "##/#####"},
	{"custom:case", "", "#### XY"},
	{"custom:case", "", "CUST-######"},
}

var caseRule = []policy.Expression{{Name: "case", Pattern: `[0-9]{2}/[0-9]{5}|[0-9]{4} XY|CUST-[0-9]{6}`}}

func (f valueForm) draw(chance *rand.Rand) string {
	const alphabet = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	value := []byte(f.form)
	for i, c := range value {
		switch c {
		case '#':
			value[i] = byte('1' + chance.IntN(8))
		case '*':
			value[i] = alphabet[chance.IntN(len(alphabet))]
		case '!':
			value[i] = checkDigit(string(value[:i]))
		}
	}
	return string(value)
}

func checkDigit(card string) byte {
	digits := strings.NewReplacer(" ", "", "-", "").Replace(card)
	sum := 0
	for i := range digits {
		product := int(digits[len(digits)-1-i]-'0') * (2 - i%2)
		sum += product/10 + product%10
	}
	return byte('0' + (10-sum%10)%10)
}

// surroundings are texts of each kind, with $ for each value.
var surroundings = map[string][]string{
	"prose": {
		"$", "Mine is $.", "I can't open my account. $ is mine.", "We blocked it. $ is the source.", "It (that is, $) failed",
		"Thanks for the release. $ is new", `She said "$", then '$'.`, "これは「$」です。", "It took some time... $?",
	},
	"transcript": {
		"[10:15] Ann: it is $\n[10:16] Bob: $?", "[EXTERNAL] $", "{name} wrote $", "[1] $", "[$ here]", "[12, $ here]",
		`[Ann] "hello $`, "{\"ticket\":1}\n$", "[]\nMine is $", "10:15 $ 10:16",
	},
	"log": {
		"[error] [client $] denied", "[2026-01-02 10:11:12] $ failed", "[12345.678901] $", "1286536308.779 $ GET /",
		"level=info took=0.25 from=$ ok", "app.log:12:$", "from mx [peer:$]", "12\t$\t200", `msg="a\n$\tb"`,
	},
	"list": {strings.Repeat("$\n", 100), "$\r\n$\r\n$", "$ $ $ $", "$, $, $", "1. $\n2. $", "2024\n2025\n$\n2026\n2027"},
	"CSV":  {"name,zip,x\nAnn,20001,$\nBob,20002,$", "7,$,12\n8,$,13", "12.50,$,3.5", "Ann;1,5;$;2", `"Ann","$"`, "$,$,$"},
	"Markdown": {
		"- $\n- $", "| 1 | $ | 2 |", "**$** and `$`", "> $", "# $", "[a](b.md) $", "[x] $", "```\n$\n```",
	},
	"HTML": {"<td>1</td><td>$</td>", `<input value="$">`, "<time>now</time> $<br>$", "<p>a&nbsp;$</p>"},
	"JSON": {
		`{"a":"$"}`, `["$","$"]`, `{"$":-1.5e+3}`, "{\n  \"a\": [1, true, null, {\"b\": \"x \\\"$\\\"\\n$\"}]\n}",
		`{"a":"\u003cb\u003e$\u003c/b\u003e"}`, `{"a":"[10:15] $"}`,
	},
	"JSON Lines": {"{\"id\":4111111111111111,\"a\":\"$\"}\n{\"a\":\"$\",\"n\":[1,4111111111111111]}\n"},
}

// fill returns a text with values, the same with marks, and the values as they are written.
func (f valueForm) fill(chance *rand.Rand, template string, inJSON bool) (text, marked string, values []string) {
	text = template
	for strings.Contains(text, "$") {
		value := f.draw(chance)
		if inJSON {
			value = strings.Trim(string(rawjson.Quote(value)), `"`)
		}
		text = strings.Replace(text, "$", f.label+value, 1)
		values = append(values, value)
	}
	return text, strings.ReplaceAll(template, "$", f.label+"[REDACTED:"+f.typ+"]"), values
}

// Every type of value is replaced in every kind of text, and nothing around it changes.
//
// Requirements: B4.
func TestRules_EveryTypeInEveryText(t *testing.T) {
	t.Parallel()
	for kind, templates := range surroundings {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			chance := seed.Rand(t)
			for _, f := range valueForms {
				set := policy.Default()
				if f.typ == "custom:case" {
					set.Custom = caseRule
				}

				rules := MustCompile(t, set)
				for _, template := range templates {
					text, want, values := f.fill(chance, template, strings.HasPrefix(kind, "JSON"))
					wantRedacted(t, rules, text, want)
					wantAbsent(t, rules, text, values)
					if set.Custom != nil {
						wantDenied(t, caseRule, text)
					}
				}
			}
		})
	}
}

// wantRedacted checks a text as a whole and in streams.
func wantRedacted(t *testing.T, rules *policy.Rules, text, want string) {
	t.Helper()
	got, outcome := whole(t, rules, text)
	if got != want || undo(t, text, outcome.Redactions) != want {
		t.Errorf("%q became %q, want %q", text, got, want)
		return
	}

	for _, size := range []int{1, 5, 70} {
		if got := stream(t, rules, chunks(text, size)); got != want {
			t.Errorf("%q in pieces of %d became %q, want %q", text, size, got, want)
			return
		}
	}
}

// wantAbsent checks the other ways on which a text leaves: as a tool's result, and to a partner.
func wantAbsent(t *testing.T, rules *policy.Rules, text string, values []string) {
	t.Helper()
	sent, _, err := rules.Request(&model.ChatRequest{Messages: []model.Message{{Role: "tool", Content: text}}})
	if err != nil {
		t.Fatal(err)
	}
	concealer, err := policy.NewConcealer(*rules.Ruleset(), []byte("key"), nil, true)
	if err != nil {
		t.Fatal(err)
	}

	for _, got := range []string{sent.Messages[0].Content, rules.Redact(text), concealer.Redact(text)} {
		isDocument := json.Valid([]byte(text)) && strings.ContainsAny(text, "[{")
		if isDocument && !json.Valid([]byte(got)) {
			t.Errorf("%q is sent as %q, want valid JSON", text, got)
		}
		for _, value := range values {
			if strings.Contains(got, value) {
				t.Errorf("%q is sent as %q, want it without %q", text, got, value)
			}
		}
	}
}

func wantDenied(t *testing.T, deny []policy.Expression, text string) {
	t.Helper()
	rules := MustCompile(t, policy.Ruleset{ID: "p", Deny: deny})
	_, _, wholeErr := rules.Texts([]string{text}, "t")
	_, _, streamErr := (&exchange{Rules: rules}).streamed(model.Message{Content: text}, 1)
	outboundErr := rules.CheckOutbound([]string{text})

	if !fault.Is(wholeErr, fault.PolicyBlocked) || !fault.Is(streamErr, fault.PolicyBlocked) || outboundErr == nil {
		t.Errorf("%q: got %v, streamed %v, outbound %v, want policy_blocked", text, wholeErr, streamErr, outboundErr)
	}
}

// The words and numbers next to a value decide whether it is one. Values are between « and ».
//
// Requirements: B4.
func TestRules_Neighbours(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Default())
	for typ, texts := range map[string][]string{
		policy.Phone: {
			"Teléfono: «612 34 56 78»", "Phone: «131 2345 6789»", "Tel: «03-1234-5678»", "Mobile: «06 12345678»",
			"PHONE NO. «(02) 1234 5678»", "my phone number is «612 345 678».", "**Phone (home):** «612 345 678»",
			"Phone:\n«612 345 678»", `<td>Phone</td><td class="a">«612 345 678»</td>`, "<phone>«612 345 678»</phone> 12 345",
			"| Fax | «612 345 678» |", "お電話番号：«03-1234-5678»", "Тел.: «8 (301) 123-45-67»", "WhatsApp («612 345 678»)",
			`{"phone":"«512 345 678»"}`, `{"homePhone2":"«512 345 678»"}`, `{"phones":["«512 345 678»","«512 345 679»"]}`,
			`{"account_phone":"«+44 7700 900123»"}`, "caller_id=«202-555-0143»", "«+44 7700 900123» 2026-01-02",
			"«030 1234567» 10115 Berlin", "«+44 7700 900123» «202-555-0143»", "«202-555-0143»:5060",
			"Tel: «030 - 1234567» - 24 hours", "[Phone] «612 34 56 78»x12", "«030 123 456» 10:15", `{"ticket_text":"«202-555-0143»"}`,

			"Order 612 345 678", "Total: 612 345 678 EUR", "order no. 202-555-0143", "phone_order_id: 202-555-0143",
			"phone 2026-01-02 10:15", "Phone: 02.01.2026", "Phone: 1299.00", "Phone: 12 999 EUR", "Handy 12.999,00 €",
			"mobile 2024-2025", "I lost my phone. 12 345 others did too", "Phone\n12 345", "hotel 612 345 678",
			"iPhone 15 128", "number 612 345 678", `{"phone_price":"12 345"}`, `[{"phone":""},"12 345"]`,
			"Phone: 12 34", "0,0012345678", "1,012 345 678", "0123 4567 8901 2345", "13,178,002.113936031", "009900 389538 9c9c9c",

			// Figures after words that don't always mean a telephone, and percentages.
			"| Squamous cell | 120 (30.0) |", "White blood cell 4.5-11.0", "Desktop 61.3 58.9 55.0\nMobile 38.7 41.1 45.0",
			"Browser: Chrome Mobile 120.0.6099.144", "const cell = 1000/60;", "| Mobile | 52 431 |", "The cell value is 4.5-11.0",
			"Breakpoints: mobile (320-767), tablet (768-1023)", `<td>Mobile</td><td style="color:red">52 431</td>`,
			`{"note":"cell 4.5-11.0"}`, "Phone: 120 (30.0%)", "Phone 12 345 (30.25 %)", "Mobile: 38.7 41.1 45.0%", "Phone: 12.5-13.5%",
			"Telefon 1200 (30,5 %)", `{"phone":"120 (30%)"}`, "Phone: 38.75 41.15 45.05%", "Tel: 12.5 - 13.5\u00a0% more",
			"Mobile: «84 23 30»", "Cell «612-345-678»", "Phone: «612.345.678»", "Tél. «6.12.34.56.78»", "Phone: «1.300.655.506»",
			"Mobile: «6.12.34.56.78»", "**Cell (work):** «84 23 30»", `{"cell":"«6.12.34.56.78»"}`, `{"mobile":["a","«84 23 30»"]}`,
			"my mobile is «84 23 30»", "Mobile no. «6.12.34.56.78»", "Phone «84 23 30»", "cell «612 3456»",
			"Phone: «612 345 678» 50% off", "?phone=«612-345-678»%20now", "Phone: «612 34 56 78»,50%",
			"Tel: «84 23 30» 50% off", "Phone: «555-1234» % office", "Phone: «612 34 56 78» % office", "Phone: «555 1234»% office",
			"Cel. «(11) 9.8765-4321»", "Cel «11 9.8765.4321»", "cel «9.8765-4321»", "Mobile 119.0.6099.1441", "Telefon 1200 30 %",
			"White blood cell: «4.5-11.0» x10^9/L", "Phone: «612 345 678» % office", "?phone=«555-1234»%20now", "Phone 100-120 %",
			"Phone 12 345 %", "Telefon 12 345,50 %",

			// Extensions.
			"Call me at «(415) 555-0100»x123", "«415-555-0100»x123", "Desk: «+1-415-555-0100»x123", "«+44 20 7946 0958»x12",
			"«+442079460958»x12.", "«001-415-555-0100»x12345", "«415.555.0100»X7", "«415 555 0100»ext. 12", "«1-415-555-0100»x1 or",
			"panel 030 1200 600x400", "120 240 1920x1080", "415-555-0100xy", "415-555-0100x12ab", "001234567 0x10", "+12345678901extra",
		},
		policy.SSN: {
			`{"account_holder_ssn":"«536-90-4399»"}`, "Social Security No. «536904399»", `{"ssn":"«536904399»"}`,
			"tax_id: «536-90-4399»", "10 «536-90-4399» 33", "536904399", "SSN: 5369043991", "security 536904399",
		},
		policy.Card: {"-«4111 1111 1111 1111»", `"Ann": «4111 1111 1111 1111»`, "[«4111111111111111»] is mine"},
		policy.IP: {
			"from mx [IPv6:«2001:db8:4::25»]", "build_host=«203.0.113.7»", "_«203.0.113.7»_ _«2001:db8::1»_",
			`<path d="M3.51 98.32c-.87 2.83-2.12 3.51.98.32"/>`, "com.example:lib:1.2.3.4", "ver. 1.2.3.4",
			"libpng.so.2.1.0.9", "// It is optional. 4.1.2.3 says so.", "We blocked it. «8.8.8.8» is the source.",
		},
		policy.Secret: {
			`{"SecretAccessKey": "«` + awsKey + `»"}`, "aws_secret_access_key = «" + awsKey + "»", "AWS secret key: «" + awsKey + "»",
			"secretAccessKey: loadTheSecretFromVault", `{"next_page_token":"` + awsKey + `","access_token":"` + awsKey + `"}`,
			"whsec_your_signing_secret", `["«-----BEGIN PRIVATE KEY-----\nMIIE»\" was cut"]`,
		},
	} {
		for _, marked := range texts {
			text := strings.NewReplacer("«", "", "»", "").Replace(marked)
			want := markedValue.ReplaceAllString(marked, "[REDACTED:"+typ+"]")
			wantRedacted(t, rules, text, want)

			if got := rules.RedactJSON(json.RawMessage(text)); string(got) != want {
				t.Errorf("as data, %s became %s, want %s", text, got, want)
			}
		}
	}
}

const awsKey = "/q7Lm2Xw9Rt4Yb+Kc8Nd3Vf6Hg1Js5Pz0AeUiOoB"

var markedValue = regexp.MustCompile(`«[^»]*»`)

// A match that touches numbers or several strings leaves JSON valid.
func TestRules_MatchesAcrossJSON(t *testing.T) {
	t.Parallel()
	pairs := []policy.Expression{{Name: "a", Pattern: `\d\d,\d\d|pin": ?"?\d{4}`}}
	rules := MustCompile(t, policy.Ruleset{ID: "p", Redact: policy.Types(), Custom: pairs})
	for text, want := range map[string]string{
		`[112,345,6]`:       `["$","$",6]`,
		`[12,50 EUR] paid`:  `[$ EUR] paid`,
		`{"pin": "1234 a"}`: `{"$": "$ a"}`,
		`{"a_pin":1234}`:    `{"a_$":"$"}`,
	} {
		wantRedacted(t, rules, text, strings.ReplaceAll(want, "$", "[REDACTED:custom:a]"))
		wantDenied(t, pairs, text)
	}
	wantRedacted(t, rules, `{"ssn":536904399,"n":536904399}`, `{"ssn":"[REDACTED:ssn]","n":536904399}`)
}

func fragmentText(most int) *rapid.Generator[string] {
	join := func(parts []string) string { return strings.Join(parts, "") }
	return rapid.Map(rapid.SliceOfN(rapid.SampledFrom(fragments), 0, most), join)
}

// A prefix in brackets, as transcripts and logs have it, changes no result.
func TestRules_BracketedPrefix(t *testing.T) {
	t.Parallel()
	all := rulesets(t)
	prefixes := rapid.SampledFrom([]string{"[10:15] ", "[EXTERNAL] ", "{x} ", "[1] ", "{\"a\":1}\n", `["`})
	rapid.Check(t, func(rt *rapid.T) {
		text := "Ann,\n" + fragmentText(12).Draw(rt, "text")
		prefix := prefixes.Draw(rt, "prefix")
		for _, rules := range all {
			want, _ := whole(t, rules, text)
			wantRedacted(t, rules, prefix+text, prefix+want)
		}
	})
}

// JSON Lines stay valid, whatever their strings and numbers are, and whatever part of them a rule matches.
func TestRules_JSONStaysValid(t *testing.T) {
	t.Parallel()
	anywhere := []policy.Expression{{Name: "a", Pattern: `1.{3}|ru|n|":|\\`}}
	all := append(rulesets(t), MustCompile(t, policy.Ruleset{ID: "p", Custom: anywhere}))
	rapid.Check(t, func(rt *rapid.T) {
		text := rawjson.Quote(fragmentText(8).Draw(rt, "text"))
		line := fmt.Sprintf(`{%s: [%[1]s, %v, true, {}, []], "card": 4111111111111111, "z": null}`+"\n",
			text, rapid.Float64().Draw(rt, "number"))

		for _, rules := range all {
			got, _ := whole(t, rules, line+line)
			wantRedacted(t, rules, line+line, got)
			for redacted := range strings.Lines(got) {
				if !json.Valid([]byte(redacted)) {
					rt.Fatalf("%s became %s, want valid JSON", line, redacted)
				}
			}
		}
	})
}
