package receipt

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/textfile"
)

// Export is what VerifyExport has found.
type Export struct {
	By          Party // who has exported it
	Time        time.Time
	Statements  []Standing
	Pages       int64
	Authorities []Authority
}

// exportCheck is one run of VerifyExport.
type exportCheck struct {
	*verifier
	dir fs.FS
}

// VerifyExport checks an export: its manifest, each ledger's chain of signed pages, that each
// statement has the sums of its lines, and the CSV. It holds one page at a time. An error begins
// with the path of the file that fails.
func VerifyExport(ctx context.Context, dir fs.FS, expect Expect) (*Export, error) {
	x := &exportCheck{dir: dir}
	inv, err := x.manifest(expect)
	if err != nil {
		return nil, err
	}
	e := &Export{By: inv.By, Time: inv.Time}
	for _, entry := range inv.Statements {
		s, err := x.statement(entry, inv.By)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", StatementFile(entry.Ledger), err)
		}
		if err := x.pages(ctx, s); err != nil {
			return nil, err
		}
		e.Statements, e.Pages = append(e.Statements, s), e.Pages+s.End()-s.FirstPage+1
	}
	if err := x.csv(e.Statements); err != nil {
		return nil, fmt.Errorf("%s: %w", CSVFile, err)
	}
	e.Authorities = x.authorities
	return e, x.nothingElse(e.Statements)
}

// read returns a regular file of up to MaxPageBytes.
func (x *exportCheck) read(path string) ([]byte, error) {
	info, err := fs.Stat(x.dir, path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, errors.New("the file is missing from the ledger export")
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular() || info.Size() > MaxPageBytes:
		return nil, fmt.Errorf("the path must be a regular file of at most %d MiB", MaxPageBytes>>20)
	}
	f, err := x.dir.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, MaxPageBytes))
}

func (x *exportCheck) decode(path string, v any) error {
	raw, err := x.read(path)
	if err != nil {
		return err
	}
	return decodeFile(raw, v)
}

// manifest verifies the manifest, and sets up the verifier with the export's certificates.
func (x *exportCheck) manifest(expect Expect) (*inventory, error) {
	var m Manifest
	var inv *inventory
	err := x.decode(ManifestFile, &m)
	if err == nil {
		inv, err = m.open()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", ManifestFile, err)
	}
	certs := &Certificates{Authorities: inv.Authorities}
	if err := x.decode(SignersFile, &certs.Signers); err != nil {
		return nil, fmt.Errorf("%s: %w", SignersFile, err)
	}
	if x.verifier, err = newVerifier(certs, expect); err == nil {
		err = x.accept(m.Signer, inv.By)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", ManifestFile, err)
	}
	return inv, nil
}

func (x *exportCheck) statement(entry listed, by Party) (Standing, error) {
	raw, err := x.read(StatementFile(entry.Ledger))
	if err != nil {
		return Standing{}, err
	}
	if raw, err = textfile.Decode(raw); err != nil {
		return Standing{}, err
	}

	var text bytes.Buffer
	if json.Compact(&text, raw) != nil || hashOf(text.String()) != entry.Hash {
		return Standing{}, errors.New("the file was changed: its hash does not match manifest.json")
	}
	s, err := DecodeStatement(text.String())
	if err != nil {
		return Standing{}, err
	}
	is := func(p Party) bool { return p.Organization == by.Organization && p.TrustDomain == by.TrustDomain }
	if s.Ledger != entry.Ledger || !is(s.Origin) && !is(s.Executor) {
		return Standing{}, errors.New("the statement's ledger id or organisations don't match manifest.json")
	}
	if entry.State == Unsettled && len(x.expect.of(s.Origin)) > 0 {
		return Standing{}, fmt.Errorf("failed to verify the statement: it was exported before organisation %s countersigned it",
			s.Origin.Organization)
	}
	if e := entry.Evidence; e != nil {
		if err := cmp.Or(e.Signer.VerifyHead(e.Head, &e.Signature), x.accept(e.Signer, s.Executor)); err != nil {
			return Standing{}, fmt.Errorf("invalid signature on the conflicting ledger page recorded in manifest.json: %w", err)
		}
	}
	return Standing{s, entry.State, entry.Evidence}, x.concerns(s.Parties)
}

// pages verifies the pages of a statement, and compares its sums with theirs.
func (x *exportCheck) pages(ctx context.Context, s Standing) error {
	tally := Tally{}
	var prev Hash
	for number := s.FirstPage; number <= s.End(); number++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		p, c, err := x.page(s, number, prev)
		if err != nil {
			return fmt.Errorf("%s: %w", PageFile(s.Ledger, number), err)
		}
		prev = p.Hash()
		for _, item := range s.Items(c, p.Countersignature) {
			if item.State != Unsettled {
				tally.Add(item.Group(item.State), item.Total())
			}
			if item.IsAdjustment() && s.Covers(item.Adjusts.Page, item.Line) {
				tally.remove(item.Original().Group(item.OriginalState()), item.Original().Total())
			}
		}
	}
	// These rows sort first, so the others have no effect on which of them Rows adds up.
	signed := slices.DeleteFunc(slices.Clone(s.Rows), func(r Row) bool { return r.State == Missing || r.State == Unsettled })
	if !slices.Equal(signed, tally.Rows(s.Month)) {
		return fmt.Errorf("%s: the statement's totals don't match the exported ledger pages", StatementFile(s.Ledger))
	}
	return nil
}

// page verifies the page that has to follow the head with the hash prev.
func (x *exportCheck) page(s Standing, number int64, prev Hash) (*Page, *Contents, error) {
	var p Page
	if err := x.decode(PageFile(s.Ledger, number), &p); err != nil {
		return nil, nil, err
	}
	c, err := p.Open()
	if err != nil {
		return nil, nil, err
	}
	final := number > s.LastPage
	state, _ := p.Countersignature.State(0)
	switch {
	case c.Parties != s.Parties:
		err = errors.New("the exported ledger page and the statement belong to different ledgers")
	case c.Number != number:
		err = fmt.Errorf("wrong page number in the file name: the file contains ledger page %d", c.Number)
	case number > s.FirstPage && c.Prev != prev:
		err = errors.New("the ledger's hash chain is broken: a page does not contain the hash of the previous page")
	case p.Countersignature == nil && (number <= s.Countersigned || final && s.State != Unsettled):
		err = fmt.Errorf("the ledger page is missing the countersignature of organisation %s", s.Origin.Organization)
	case final && (c.Statement == nil || p.Lines[0] != s.Encode()):
		err = errors.New("the exported statement file does not match the signed statement in the ledger")
	case final && s.State != Unsettled && state != s.State:
		err = fmt.Errorf("the statement's state is %s in the signed ledger, but %s in manifest.json", state, s.State)
	default:
		err = x.signatures(c.Head, p.Head, p.Signature, p.Countersignature)
	}
	return &p, c, err
}

// nothingElse returns an error for a file that is not part of the export, which a reader might take
// for verified. Hidden files, which file managers leave, don't count.
func (x *exportCheck) nothingElse(statements []Standing) error {
	return fs.WalkDir(x.dir, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || slices.Contains([]string{".", ManifestFile, SignersFile, CSVFile}, path) || d.Name()[0] == '.' && !d.IsDir() {
			return err
		}
		var number int64
		_, _ = fmt.Sscanf(d.Name(), "page-%d.json", &number)
		if slices.ContainsFunc(statements, func(s Standing) bool {
			page := path == PageFile(s.Ledger, number) && number >= s.FirstPage && number <= s.End()
			return page || path == s.Ledger || path == StatementFile(s.Ledger)
		}) {
			return nil
		}
		return fmt.Errorf("%s: the file is not part of the signed export; move it out of the directory", path)
	})
}
