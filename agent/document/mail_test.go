package document_test

import (
	"encoding/base64"
	"strings"
	"testing"
)

func multipartOf(kind string, parts ...string) string {
	return "Content-Type: multipart/" + kind + "; boundary==b\n\n--=b\n" + strings.Join(parts, "\n--=b\n") + "\n--=b--\n"
}

func base64Part(mediaType, text string) string {
	return "Content-Type: " + mediaType + "\nContent-Transfer-Encoding: BASE64\n\n" + base64.StdEncoding.EncodeToString([]byte(text))
}

const mailboxSeparator = "From ann@example.com Wed Mar  4 09:00:00 2026\n"

var mailCases = []struct{ name, content, want string }{
	{
		"a.eml",
		"\ufeffFrom: M\xc3\xbcller <m@example.com>\r\nBcc: b@example.com\r\nDate: 4 Mar 2026 09:00 +0100\r\n" +
			"Subject: =?windows-1251?Q?=C4=E0?=\r\n\r\nYes.",
		"Subject: Да\nFrom: Müller <m@example.com>\nDate: 4 Mar 2026 09:00 +0100\n\nYes.",
	},
	{"1700000000.host", "From: Ann\nMIME-Version: 1.0\n" + base64Part("text/plain; charset=latin1", "gr\xfcn"), "From: Ann\n\ngrün"},
	{"a.eml", base64Part("text/plain; charset=us-ascii", "grün"), "grün"},
	{"a.eml", base64Part("text/plain; charset=iso-2022-jp", "\x1b$BF|K\\\x1b(B"), "日本"},
	{"a.eml", "Content-Type: text/plain; format=flowed; delsp=yes\n\n> 10 \n> 00\nYes.", "> 1000\nYes."},
	{"a.eml", "Content-Type: text/html\nContent-Transfer-Encoding: quoted-printable\n\n" + strings.Repeat("<p>", 2000) + "1=\n0", "10"},
	{"a.eml", multipartOf("alternative", "\n106", base64Part("text/html", "10<sup>6</sup>")), "10^6"},
	{"a.eml", multipartOf("alternative", "\nPlain.", base64Part("text/html", "<img src=x>")), "Plain."},
	{
		"a.eml",
		multipartOf("mixed", "Content-Type: message/rfc822\n\nFrom: Bob\n\nInner.", "\nOuter.", base64Part("text/plain; name=a.txt", "7")),
		"Outer.\nFrom: Bob\n\nInner.\nwarning: attachments are left out: a.txt; save them as files to load them",
	},
	{
		"a.mbox",
		mailboxSeparator + "Subject: A\n\n>From here.\n\n" + mailboxSeparator + "broken\n\n" + mailboxSeparator + "Subject: B\n\nTwo.",
		"Subject: A\n\nFrom here.\nSubject: B\n\nTwo.\nwarning: damaged or encrypted messages are left out: 2",
	},
	{"a.eml", strings.Replace(multipartOf("mixed", "\nOne.", "\nTwo."), "\n", "\r\n", 3), "One.\n\nTwo."},
	{"memo.txt", "From: Ann\nRoom: 7\n\nText.", "From: Ann\nRoom: 7\n\nText."},
	{"a.eml", "Only a note.", "Only a note."},
	{"a.eml", base64Part("text/plain", "-----BEGIN PRIVATE KEY-----\n"+strings.Repeat("A", 64)), "error: credential file"},
	{
		"a.eml", base64Part("application/pkcs7-mime", "x"),
		"error: the message is encrypted or wrapped in a signature; save its text without S/MIME or PGP",
	},
	{
		"a.eml", strings.TrimSuffix(multipartOf("mixed", "\nIt costs 100"), "0\n--=b--\n"),
		"error: the message is damaged: a part is incomplete or wrongly encoded",
	},
	{
		"a.eml", numbered("Content-Type: multipart/mixed; boundary=b%d.\n\n--b%d.\n", 30),
		"error: the parts of a message must be nested at most 16 deep",
	},
}

func TestMail(t *testing.T) {
	want := "Subject: Delivery\n\nDie Prüfung ist am Montag.\nwarning: attachments are left out: logo.png; save them as files to load them"
	if got := outcome(t, "delivery.eml", fixture(t, "delivery.eml")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	for _, c := range mailCases {
		if got := outcome(t, c.name, c.content); got != c.want {
			t.Errorf("%.200q:\n got %q\nwant %q", c.content, got, c.want)
		}
	}
}

func FuzzMail(f *testing.F) {
	for _, c := range mailCases {
		f.Add(c.content)
	}
	f.Fuzz(func(t *testing.T, content string) { outcome(t, "a.eml", content) })
}
