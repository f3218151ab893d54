package runs

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
)

func filesCommand(a *cli.App) *cobra.Command {
	files := cli.Resource[client.File]{
		Noun: "file", Argument: "one file id", ReadRole: cli.RoleUser, WriteRole: cli.RoleUser, Rows: fileRows,
	}
	list := cli.Listing[client.File]{
		Role: cli.RoleUser, Plural: "files", From: (*client.Client).Files,
		Heads:  []string{"file", "name", "type", "bytes", "expires"},
		Layout: cli.Layout{Optional: []string{"type"}, Below: []string{"name"}},
		Row:    func(t *cli.Table, v client.File) { t.Row(v.ID, v.Name, v.MediaType, v.Bytes, v.ExpiresAt) },
	}
	return cli.Group(
		&cobra.Command{
			Use: "files", Short: "Upload images, documents and texts for runs",
			Example: "  agentos files create invoice.pdf\n  agentos files list",
		},
		filesAddCommand(a),
		list.Command(a, &cobra.Command{Use: "list", Short: "List files, the oldest first", Example: "  agentos files list"}),
		filesGetCommand(a),
		files.Delete(a, &cobra.Command{Use: "delete FILE", Short: "Delete a file", Example: "  agentos files delete file_01J..."}, (*client.Client).DeleteFile),
	)
}

func fileRows(t *cli.Table, f *client.File) {
	t.Row("file", f.ID)
	t.Row("name", f.Name)
	t.Row("type", f.MediaType)
	if f.Charset != "" {
		t.Row("charset", f.Charset)
	}
	t.Row("bytes", f.Bytes)
	t.Row("sha256", f.SHA256)
	t.Row("expires", f.ExpiresAt)
}

func filesAddCommand(a *cli.App) *cobra.Command {
	var name, charset string
	cmd := &cobra.Command{
		Use:   "create PATH",
		Short: "Upload a file",
		Long: `Upload a file of up to 16 MiB, for messages to refer to. It is deleted 30 days after its last use.
Uploading the same file again prints the existing one.`,
		Example: "  agentos files create invoice.pdf\n  pdftotext invoice.pdf - | agentos files create - --name invoice.txt",
		Args:    cli.ExactArgs(1, "one file path (or - for standard input)"),
		RunE: func(cmd *cobra.Command, args []string) error {
			one, err := readUpload(a, args[0], name)
			if err != nil {
				return err
			}
			return cli.Fetch(a, cli.RoleUser, fileRows, func(c *cli.Conn) (*client.File, error) {
				one.charset = charset
				return one.send(cmd.Context(), c.Client)
			})
		},
	}
	cmd.Flags().StringVar(&name, "name", "", "file name; taken from the path when left out")
	charsetFlag(cmd, &charset)
	return cmd
}

func filesGetCommand(a *cli.App) *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "get FILE", Short: "Show one file, or save it", Example: "  agentos files get file_01J...\n  agentos files get file_01J... --out invoice.pdf",
		Args: cli.ExactArgs(1, "one file id"),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := cli.OpenOut(out)
			if err != nil {
				return err
			}
			defer to.Discard()
			return a.WithConn(cli.RoleUser, func(c *cli.Conn) error {
				f, err := c.GetFile(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				if to == nil {
					return a.PrintResponse(c, func(t *cli.Table) { fileRows(t, f) })
				}
				content, err := c.FileContent(cmd.Context(), args[0])
				if err != nil {
					return err
				}
				if _, err = to.Write(content); err == nil {
					err = to.Commit()
				}
				if err != nil {
					return err
				}
				return a.PrintDone("saved", out)
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "file to save the content in")
	return cmd
}

// maxUpload is the size of the largest file that a node takes.
const maxUpload = 16 << 20

// upload is a file that is to be uploaded.
type upload struct {
	name    string
	content []byte
	charset string // the value of --charset
}

func charsetFlag(cmd *cobra.Command, charset *string) {
	cmd.Flags().StringVar(charset, "charset", "", "encoding of a text file that isn't UTF-8, such as windows-1252 or shift_jis")
}

// send uploads the file. A text in UTF-8 stays so, because one --charset applies to all files of a run.
func (u upload) send(ctx context.Context, c *client.Client) (*client.File, error) {
	mediaType := file.TextType(u.name, u.charset)
	switch {
	case u.charset != "" && mediaType == "":
		return nil, cli.UsageError("invalid --charset %q: must be a known encoding, such as windows-1252 or shift_jis", u.charset)
	case textfile.UnlessUTF8(u.content, u.charset) == "":
		mediaType = ""
	}
	f, err := c.CreateFileAs(ctx, u.name, mediaType, u.content)
	if err != nil && fault.Of(err).Details["reason"] == file.ReasonCharset {
		err = cli.WithHint(err, "specify the file's encoding with --charset, "+cli.CommonCharsets)
	}
	return f, err
}

// readUpload reads a file as it is, or standard input for "-". name replaces that of the path, if it isn't "".
func readUpload(a *cli.App, path, name string) (upload, error) {
	if name == "" && path == "-" {
		return upload{}, cli.UsageError("--name is required when reading a file from standard input")
	}
	content, err := a.ReadAtMost(path, maxUpload+1)
	switch what := cli.SourceName(path); {
	case err != nil:
		return upload{}, err
	case len(content) == 0:
		return upload{}, cli.UsageError("%s is empty", what)
	case len(content) > maxUpload:
		return upload{}, cli.UsageError("%s exceeds the maximum file size of %d MiB", what, maxUpload>>20)
	}
	return upload{name: cmp.Or(name, filepath.Base(path)), content: content}, nil
}

// attach uploads the files, and returns the parts of a message that refer to them.
func (in *input) attach(ctx context.Context, c *cli.Conn) ([]client.InputPart, error) {
	parts := make([]client.InputPart, len(in.files))
	for i, one := range in.files {
		var answer client.Answer
		f, err := one.send(ctx, c.With(client.Call{Answer: &answer}))
		if fault.Is(err, fault.InvalidRequest) {
			in.discard(ctx, c)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", one.name, err)
		}
		if !answer.Replayed() {
			in.created = append(in.created, f.ID)
		}

		parts[i] = client.InputPart{Type: "file", FileID: f.ID}
		switch f.MediaType {
		case "image/png", "image/jpeg", "image/gif", "image/webp":
			parts[i].Type = "image"
		}
	}
	return parts, nil
}

// discardRefused calls discard if the node has refused the attachments, and reports whether it has.
func (in *input) discardRefused(ctx context.Context, c *cli.Conn, refusal error) bool {
	field, _ := fault.Of(refusal).Details["field"].(string)
	if !strings.HasPrefix(field, "input.messages") {
		return false
	}

	in.discard(ctx, c)
	return true
}

// discard deletes the files that attach has created.
func (in *input) discard(ctx context.Context, c *cli.Conn) {
	for _, fileID := range in.created {
		_ = c.DeleteFile(ctx, fileID) // otherwise the file expires
	}
}
