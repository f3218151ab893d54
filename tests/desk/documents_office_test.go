package desk_test

import (
	"bytes"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
)

const documentSamples = "../../agent/document/testdata/"

// loadOffice loads a workbook, a presentation and a message beside a file in an old format.
func loadOffice(r *repository) {
	for _, name := range []string{"dates.xlsx", "roadmap.pptx", "delivery.eml"} {
		r.write("kb/"+name, r.contentOf(documentSamples+name))
	}
	r.putByPosition("delivery.eml", "Die Pr=C3=BCfung")

	r.load("old.xls", "\xd0\xcf\x11\xe0\x00", `"files": 3,`, "skipped old.xls: the file is a workbook in Excel's old format",
		"warning: delivery.eml: attachments are left out: logo.png", `"message": "attachments are left out: logo.png`)

	r.stored("| Lamp | 2026-03-04 |", 1)
	r.stored("Die Prüfung", 1)
	r.stored("=C3", 0)
	r.finds("When is the launch?", "roadmap.pptx > Roadmap")
}

// loadOfficeAtQuota loads a directory that fitted its quota as long as workbooks were skipped.
func loadOfficeAtQuota(r *repository) {
	r.Root.Want(r.t, 200, "PUT", "/v1/admin/tenants/"+r.ID+"/quotas", `{"quota_config":{"storage":{"max_memory_bytes":8000}}}`)
	r.write("kb/a.xlsx", r.contentOf(documentSamples+"report.xlsx"))
	r.run(6, "memory load kb kb")

	r.write("kb/b.pptx", r.contentOf(documentSamples+"roadmap.pptx"))
	r.load("z.txt", "Still loaded.", "skipped a.xlsx: its passages must fit", `"files": 2,`, `"written": 2,`)

	r.stored("Still loaded.", 1)
	r.stored("The launch is in May", 1)
	r.stored("a.xlsx", 0)
}

// uploadOffice uploads each format in the console, which must show the warnings.
func uploadOffice(r *repository) {
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DisableKeepAlives: true}}
	pageOf := func(response *http.Response, err error) string {
		if err != nil {
			r.t.Fatal(err)
		}
		defer response.Body.Close()

		page, _ := io.ReadAll(response.Body)
		return string(page)
	}

	const path = "/console/documents/new"
	page := pageOf(browser.PostForm(r.Base+"/console/sign-in", url.Values{"key": {r.Key}, "next": {path}}))
	token := regexp.MustCompile(`name="token" value="([^"]+)"`).FindStringSubmatch(page)
	if token == nil {
		r.t.Fatalf("got %s, want a form", page)
	}

	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("token", token[1])
	_ = form.WriteField("text", "{}")
	_ = form.WriteField("namespace", "kb")
	for _, name := range []string{"dates.xlsx", "roadmap.pptx", "delivery.eml"} {
		part, _ := form.CreateFormFile("file", name)
		fmt.Fprint(part, r.contentOf(documentSamples+name))
	}
	form.Close()

	page = pageOf(browser.Post(r.Base+path, form.FormDataContentType(), &body))
	for _, want := range []string{"3 written", "delivery.eml: attachments are left out: logo.png"} {
		if !strings.Contains(page, want) {
			r.t.Errorf("got %s, want %q", page, want)
		}
	}
	r.stored("| Lamp | 2026-03-04 |", 1)
}
