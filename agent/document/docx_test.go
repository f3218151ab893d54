package document_test

import (
	"fmt"
	"testing"
)

func wordRun(properties, text string) string {
	return "<r><rPr>" + properties + "</rPr><t>" + text + "</t></r>"
}

func wordItem(list, level int, text string) string {
	return fmt.Sprintf(`<p><pPr><numPr><ilvl val="%d"/><numId val="%d"/></numPr></pPr><t>%s</t></p>`, level, list, text)
}

func TestMeaning_docx(t *testing.T) {
	const up = `<vertAlign val="superscript"/>`

	checkMeanings(t, "a.docx", []meaningCase{
		{"marks", fixture(t, "marks.docx"), "Fee 500^1 euros.\nThe plan is ~~not~~ approved."},
		{"fraction", fixture(t, "half.docx"), "Share 1/2"},
		{"clauses", fixture(t, "clauses.docx"), "1. Scope\n2. Payment\n2.1 Due in 30 days"},
	})
	checkMeanings(t, "xml.docx", []meaningCase{
		{"divided runs", wordRun("", "10") + wordRun(up, "1") + wordRun(up, "2") + wordRun("<dstrike/>", "3"), "10^12~~3~~"},
		{"position", wordRun(`<position val="1"/>`, "10") + wordRun(`<position val="6"/>`, "6"), "10^6"},
		{
			"drop cap",
			`<p><pPr><framePr dropCap="drop" lines="3"/></pPr>` + wordRun(`<position val="-11"/>`, "R") + "</p>" +
				"<p>" + wordRun("", "eturns are free.") + "</p><p>" + wordRun("", "Ask us.") + "</p>",
			"Returns are free.\nAsk us.",
		},
		{
			"drop cap in the margin, by a style",
			`<style styleId="d"><pPr><framePr dropCap="margin"/></pPr></style>` +
				`<p><pPr><pStyle val="d"/></pPr>` + wordRun(`<position val="-11"/>`, "A ") + "</p><p>" + wordRun("", "lamp") + "</p>",
			"A lamp",
		},
		{
			"frame without a drop cap",
			`<p><pPr><framePr dropCap="none"/></pPr>` + wordRun("", "Note") + "</p><p>" + wordRun("", "Text") + "</p>",
			"Note\nText",
		},
		{
			"styles",
			`<style styleId="a"><basedOn val="b"/></style><style styleId="b"><basedOn val="a"/><rPr><strike/></rPr></style>` +
				`<p><pPr><pStyle val="a"/></pPr>` + wordRun("", "30") + wordRun(`<strike val="0"/>`, "60") + "</p>",
			"~~30~~60",
		},
		{"paragraph mark", "<p><pPr><rPr><strike/><vanish/></rPr></pPr>" + wordRun("", "1") + "</p>", "1"},
		{"former format", wordRun("<rPrChange><rPr><strike/></rPr></rPrChange>", "1"), "1"},
		{
			"endnote", `<endnote id="1"><p><t>Net.</t></p></endnote><t>500</t><r>` + up + `<endnoteReference id="1"/></r>`,
			"500 [Net.]",
		},
		{
			"text box",
			"<p><t>12</t><r><strike/><txbxContent><p><t>Box</t></p></txbxContent><Fallback><t>Box</t></Fallback></r><t>3</t></p>",
			"123\nBox",
		},
		{
			"symbols",
			`<sym font="Wingdings" char="F0FE"/><t> 2</t><sym font="Symbol" char="F0B1"/><t>1 </t>` +
				wordRun(`<rFonts ascii="Symbol"/>`, "m") + "<t>g</t>",
			"[x] 2±1 μg",
		},
		{
			"unknown symbol", `<t>1</t><sym font="Webdings" char="F021"/><t>2</t>`,
			"1\ufffd2\n! some characters of a symbol font can't be read, and are stored as \ufffd",
		},
		{
			"form fields",
			`<checkBox><default val="0"/><checked/></checkBox><checkBox><default val="1"/><checked val="0"/></checkBox>` +
				`<ddList><result val="1"/><listEntry val="30"/><listEntry val="60"/></ddList>`,
			"[x] [ ] 60",
		},
		{
			"formulas",
			`<t>3</t><oMath><f><num><t>1</t></num><den><t>n+1</t></den></f><t>=</t><rad><deg><t>3</t></deg><e><t>8</t></e></rad>` +
				`<sSup><e><d><e><t>1-x</t></e></d></e><sup><t>2</t></sup></sSup><rad><deg/><e><t>2</t></e></rad>` +
				`<nary><naryPr><chr val="∑"/></naryPr><sub><t>i=1</t></sub><sup><t>9</t></sup><e><t>5</t></e></nary></oMath>`,
			"3 1/(n+1)=root(8, 3)(1-x)^2√(2)∑_(i=1)^9 5",
		},
		{
			"rows",
			`<tbl><tr><tc><t>Debit</t></tc><tc><t>Credit</t></tc></tr><tr><trPr><del/></trPr><tc><t>1</t></tc></tr>` +
				`<tr><trPr><gridBefore val="1"/></trPr><tc><t>2</t></tc></tr></tbl>`,
			"| Debit | Credit |\n|  | 2 |",
		},
		{
			"unread content", `<t>1</t><chart/><t>2</t><del><pic/></del><instrText> eq \f(1,2)</instrText>`,
			"1 2\n! charts are left out\n! EQ fields are left out",
		},
	})
}

func TestMeaning_docxNumbering(t *testing.T) {
	const lists = `<abstractNum abstractNumId="0"><styleLink val="clauses"/>
		<lvl ilvl="0"><start val="4"/><numFmt val="upperRoman"/><lvlText val="Article %1"/></lvl>
		<lvl ilvl="1"><start val="1"/><isLgl/><lvlText val="%1.%2"/></lvl>
		<lvl ilvl="2"><start val="26"/><numFmt val="lowerLetter"/><lvlRestart val="0"/><lvlText val="(%3)"/></lvl>
		<lvl ilvl="3"><start val="1"/><numFmt val="hebrew1"/><lvlText val="%4."/></lvl></abstractNum>
		<abstractNum abstractNumId="1"><numStyleLink val="clauses"/></abstractNum>
		<num numId="1"><abstractNumId val="0"/></num>
		<num numId="2"><abstractNumId val="0"/><lvlOverride ilvl="0"><startOverride val="1"/></lvlOverride></num>
		<num numId="3"><abstractNumId val="1"/></num>
		<style styleId="h"><name val="heading 1"/><numId val="1"/></style>`

	checkMeanings(t, "xml.docx", []meaningCase{
		{
			"levels",
			lists + wordItem(1, 0, "a") + wordItem(1, 1, "b") + wordItem(1, 2, "c") +
				wordItem(1, 0, "d") + wordItem(1, 1, "e") + wordItem(1, 2, "f"),
			"Article IV a\n4.1 b\n(z) c\nArticle V d\n5.1 e\n(aa) f",
		},
		{
			"instances", lists + wordItem(1, 0, "a") + wordItem(2, 0, "b") + wordItem(2, 0, "c") + wordItem(3, 0, "d"),
			"Article IV a\nArticle I b\nArticle II c\nArticle III d",
		},
		{
			"headings and cells",
			lists + `<p><pStyle val="h"/><t>a</t></p><tbl><tr><tc>` + wordItem(1, 1, "b") + "</tc></tr></tbl>" +
				`<p><pStyle val="h"/><numId val="0"/><t>c</t></p>`,
			"## Article IV a\n| 4.1 b |\n## c",
		},
		{
			"deleted clause", lists + `<p><pPr><numId val="1"/><rPr><del/></rPr></pPr><del><t>a</t></del></p>` + wordItem(1, 0, "b"),
			"Article IV b",
		},
		{"other script", lists + wordItem(1, 3, "a"), "1. a\n! list numbers in the format \"hebrew1\" are stored as 1, 2, 3"},
	})
}
