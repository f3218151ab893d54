package document_test

import (
	"fmt"
	"testing"
)

func shapeOf(properties, text string) string {
	return "<sp><nvSpPr>" + properties + "</nvSpPr><txBody><p><r><t>" + text + "</t></r></p></txBody></sp>"
}

// presentationOf packs slides under names in descending order. The first slide has notes.
func presentationOf(slides ...string) string {
	parts := zipParts{
		"_rels/.rels":          relate("officeDocument", "ppt/presentation.xml"),
		"ppt/_rels/9.xml.rels": relate("notesSlide", "../ppt/notes.xml"),
		"ppt/notes.xml":        "<notes>" + shapeOf("", "Ask first.") + shapeOf(`<ph type="sldNum"/>`, "1") + "</notes>",
	}

	list := ""
	var related []string
	for i, slide := range slides {
		name := fmt.Sprint(9-i, ".xml")
		parts["ppt/"+name] = slide
		list += fmt.Sprintf(`<sldId id="256" r:id=%q/>`, name)
		related = append(related, "slide", name)
	}

	parts["ppt/presentation.xml"] = "<p><sldIdLst>" + list + `</sldIdLst><section><sldIdLst><sldId id="256"/></sldIdLst></section></p>`
	parts["ppt/_rels/presentation.xml.rels"] = relate(related...)
	return parts.zipped()
}

var sampleSlides = []string{
	"<sld>" + shapeOf("", `10</t></r><r><rPr baseline="30000"/><t>6`) + shapeOf("", "20") +
		shapeOf(`<ph type="title"/>`, "Plan 1</t></r></p><p><r><t>2") + shapeOf(`<ph type="sldNum"/>`, "1") + "</sld>",
	`<sld show="0">` + shapeOf("", "Dropped") + "</sld>",
	`<sld><grpSp><cNvPr hidden="1"/>` + shapeOf("", "Draft") + `</grpSp><graphicFrame><tbl>
		<tr><tc><t>Debit</t></tc><tc><t>Credit</t></tc></tr><tr><tc/><tc><t>5</t></tc></tr></tbl></graphicFrame></sld>`,
	"<sld><pic><blip/></pic></sld>",
}

func TestPPTX(t *testing.T) {
	for _, c := range []struct{ content, want string }{
		{fixture(t, "roadmap.pptx"), "# Roadmap\n\nThe launch is in May"},
		{presentationOf(sampleSlides...), "# Plan 1 2\n\n10^6\n\n20\n\nSpeaker notes:\nAsk first.\n" +
			"# Untitled slide\n\n| Debit | Credit |\n|  | 5 |\n" +
			"warning: pictures are left out\n" +
			"warning: hidden slides are left out: 2\nwarning: hidden shapes are left out of these slides: 3\n" +
			"warning: these slides have pictures instead of text, which need OCR first: 4"},
		{presentationOf(sampleSlides[1]), "error: the presentation has no visible text; pictures need OCR first"},
	} {
		if got := outcome(t, "a.pptx", c.content); got != c.want {
			t.Errorf("\n got %q\nwant %q", got, c.want)
		}
	}
}

func FuzzPPTX(f *testing.F) {
	for _, slide := range sampleSlides {
		f.Add(slide)
	}
	f.Fuzz(func(t *testing.T, slide string) {
		if got := outcome(t, "a.pptx", presentationOf(slide)); got == "" {
			t.Error("got nothing, want passages or an error")
		}
	})
}
