package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/machine"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

type certificateFlags struct {
	names        []string
	namesGiven   bool
	apiCA, newCA string
}

// CertificateCommand returns "node certificate".
func CertificateCommand(a *cli.App) *cobra.Command {
	var f certificateFlags
	cmd := &cobra.Command{
		Use:   "certificate",
		Short: "Give this machine's node a new API certificate, or generate a new CA",
		Long: `Give this machine's node a new key and certificate for its API. The node loads them within seconds, without
a restart. The certificate is valid for the node's host, and keeps its further names unless you pass --names.

--new-ca only generates a replacement CA, and beside it a file ending in .crt that trusts both the new and the current CA.
Give that file to all clients. Then run this command with --api-ca on each member.`,
		Example: "  sudo agentos node certificate --names agents.acme.example\n" +
			"  sudo agentos node certificate --new-ca new-ca.pem\n  sudo agentos node certificate --api-ca new-ca.pem",
		Args: cli.NoArgs,
	}

	cmd.RunE = onMachine(a, 0, func(_ context.Context, s *session, _ []string) error {
		f.namesGiven = cmd.Flags().Changed("names")
		if f.newCA == "" {
			return s.reissue(f)
		}

		if f.namesGiven || f.apiCA != "" {
			return cli.UsageError("--new-ca can't be used with --names or --api-ca")
		}
		return s.generateCA(f.newCA)
	})

	cmd.Flags().StringSliceVar(&f.names, "names", nil, "all further names of the API, such as a load balancer's")
	cmd.Flags().StringVar(&f.newCA, "new-ca", "", "generate a CA in this new file (mode 0600), and change nothing else")
	apiCAFlag(cmd, &f.apiCA)
	configFlag(cmd)
	return cmd
}

func apiCAFlag(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVar(file, "api-ca", "",
		"file with the API's CA and its key, which is neither stored nor sent; api-ca.pem beside the settings when left out")
}

func checkNames(names []string) error {
	for _, name := range names {
		if !production.ValidName(name) {
			return cli.UsageError("invalid --names %q: must be a host name in ASCII, or an IP address", name)
		}
	}
	return nil
}

// readNamed reads the file in a setting's value. Root's rights apply only to a regular file of the
// configuration directory.
func (s *session) readNamed(value string) ([]byte, error) {
	if name := s.m.NameOf(value); name != "" {
		if text, err := s.m.Read(name); !errors.Is(err, machine.ErrIrregular) {
			if err != nil {
				return nil, err
			}
			return textfile.Text(name, text)
		}
	}
	return s.m.ReadAsNode(strings.TrimPrefix(value, "file:"))
}

// chain returns the node's API certificate.
func (s *session) chain() (production.Chain, error) {
	file := s.options.APITLSCertFile
	if file == "" {
		return nil, cli.Fail(cli.ExitUsage, fmt.Errorf("%s must set api_tls_cert_file", s.m.Config), s.startHint())
	}

	text, err := s.readNamed(file)
	if err != nil {
		return nil, fmt.Errorf("failed to read the API's certificate %s: %w", file, err)
	}
	return production.ParseChain(file, text)
}

// needsCertificate reports whether a new node uses a generated certificate. If the machine has its own,
// that must be valid for the host.
func (s *session) needsCertificate(host string) (bool, error) {
	o := &s.options
	atDefault := o.APITLSCertFile == s.m.Path(production.APICertificate) && o.APITLSKeyFile == s.m.Path(production.APIKey)

	chain, err := s.chain()
	if atDefault && errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err != nil {
		return false, cli.UsageError("%w", err)
	}
	if atDefault && chain.Generated() {
		return true, nil
	}

	if chain[0].VerifyHostname(host) != nil {
		return false, cli.Fail(cli.ExitUsage, fmt.Errorf("the certificate %s must be valid for %s", o.APITLSCertFile, host),
			"get one for that name from your CA")
	}
	return false, nil
}

// generateCertificate gives the first node its certificate, and the cluster a CA unless it has one.
func (s *session) generateCertificate(names []string) error {
	err := s.m.Ensure(production.APICA, machine.Operator, func() ([]byte, error) { return production.NewCA(s.options.Organization) })
	if err != nil {
		return err
	}

	ca, err := s.readCA("")
	if err != nil {
		return err
	}
	return s.writeCertificate(ca, names)
}

// checkCertificateFiles fails if these commands can't write the API's certificate and its key.
func (s *session) checkCertificateFiles() error {
	certName := s.m.NameOf(s.options.APITLSCertFile)
	keyName := s.m.NameOf(s.options.APITLSKeyFile)
	if certName == "" || keyName == "" || certName == keyName {
		return conflict("renew your own certificate with your CA", "api_tls_cert_file and api_tls_key_file must be two files below %s", s.m.Dir)
	}
	return nil
}

// writeCertificate writes the key first, because a node loads both when the certificate changes.
func (s *session) writeCertificate(ca *production.CA, names []string) error {
	if err := s.checkCertificateFiles(); err != nil {
		return err
	}

	chain, key, err := ca.Issue(s.options.Organization, names)
	if err != nil {
		return cli.UsageError("%w", err)
	}

	if err := s.m.Write(s.m.NameOf(s.options.APITLSKeyFile), key, machine.Node); err != nil {
		return err
	}
	if err := s.m.Write(s.m.NameOf(s.options.APITLSCertFile), chain, machine.Node); err != nil {
		return err
	}
	return s.writeTrustFile()
}

// writeTrustFile puts the certificate of a generated CA beside the node's own.
func (s *session) writeTrustFile() error {
	chain, err := s.chain()
	if err != nil {
		return err
	}

	name := s.m.NameOf(s.options.APITLSCertFile)
	if name == "" || !chain.Generated() {
		return nil
	}
	return s.m.Write(filepath.Join(filepath.Dir(name), production.TrustFile), chain.Trusted().PEM(), machine.Node)
}

func (s *session) warnOfMissingNames(names []string) error {
	chain, err := s.chain()
	if err != nil {
		return err
	}

	for _, name := range names {
		if !slices.Contains(chain.Names(), name) && chain[0].VerifyHostname(name) != nil {
			s.say("warning: the node keeps its certificate, which lacks %s; see agentos node certificate --help", name)
		}
	}
	return nil
}

// readCA returns the CA in a file, or else the one beside the node's settings. It is nil if there is neither.
func (s *session) readCA(file string) (*production.CA, error) {
	var text []byte
	var err error

	switch {
	case file != "":
		text, err = textfile.Read(file)
	case s.m.Has(production.APICA):
		file = s.m.Path(production.APICA)
		text, err = s.m.Read(production.APICA)
	default:
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	ca, err := production.ParseCA(file, text)
	if err != nil {
		return nil, cli.UsageError("%w", err)
	}
	return ca, nil
}

// errNoCA is for a machine that lacks the CA of its node's generated certificate.
func errNoCA() error {
	return cli.Fail(cli.ExitUsage, errors.New("this machine doesn't have the CA that has signed the API's certificates"),
		"pass your saved api-ca.pem as --api-ca; if you have none, follow "+production.ReplaceCAGuide)
}

// issuer returns the CA for a new member's certificate, and the names that it inherits: those that are
// not the host of one of the addresses. The CA is nil if the cluster has a company's certificates.
func (s *session) issuer(file string, addresses []string) (*production.CA, []string, error) {
	chain, err := s.chain()
	if err != nil {
		return nil, nil, err
	}
	ca, err := s.readCA(file)
	if err != nil {
		return nil, nil, err
	}

	switch {
	case ca != nil && ca.Signed(chain[0]):
		return ca, s.furtherNames(chain, addresses), nil
	case file != "":
		return nil, nil, cli.Fail(cli.ExitUsage, fmt.Errorf("%s has not signed this member's certificate", file),
			"clients would reject the new node; pass this cluster's api-ca.pem, or follow "+production.ReplaceCAGuide)
	case chain.Generated():
		return nil, nil, errNoCA()
	}
	return nil, nil, nil
}

// furtherNames returns the names of a certificate that belong neither to this node nor to the addresses.
func (s *session) furtherNames(chain production.Chain, addresses []string) []string {
	hosts := []string{"localhost", "127.0.0.1"}
	for _, address := range slices.Concat(addresses, []string{s.options.APIAdvertise}) {
		hosts = append(hosts, strings.TrimSuffix(production.HostAt(address).Name, "."))
	}
	return slices.DeleteFunc(chain.Names(), func(name string) bool { return slices.Contains(hosts, name) })
}

func (s *session) reissue(f certificateFlags) error {
	if err := checkNames(f.names); err != nil {
		return err
	}

	chain, err := s.chain()
	if err != nil {
		return err
	}
	ca, err := s.readCA(f.apiCA)
	if err != nil {
		return err
	}

	sameCA := ca != nil && ca.Signed(chain[0])
	switch {
	case !sameCA && !chain.Generated():
		return conflict("renew it with your CA, and overwrite its files", "%s is your own certificate", s.options.APITLSCertFile)
	case f.apiCA == "" && !sameCA:
		return errNoCA()
	case !f.namesGiven:
		f.names = s.furtherNames(chain, s.options.Join)
	}

	names := unique(append([]string{production.HostAt(s.options.APIAdvertise).Name}, f.names...))
	if err := s.writeCertificate(ca, names); err != nil {
		return err
	}
	if !sameCA {
		s.say("the node has switched to another CA; clients that don't trust that one now reject it")
	}

	result := struct {
		File  string   `json:"certificate_file"`
		Names []string `json:"names"`
	}{s.options.APITLSCertFile, names}
	return s.a.PrintResult(result, func(t *cli.Table) {
		t.Row("certificate", result.File)
		t.Row("names", strings.Join(names, ", "))
	})
}

// generateCA writes a new CA, and the certificates that clients need during the switch.
func (s *session) generateCA(file string) error {
	current, err := s.chain()
	if err != nil {
		return err
	}

	trustFile := strings.TrimSuffix(file, filepath.Ext(file)) + ".crt"
	if trustFile == file {
		return cli.UsageError("--new-ca must not end in .crt; use a name such as new-ca.pem")
	}

	text, err := production.NewCA(s.options.Organization)
	if err != nil {
		return err
	}
	ca, err := production.ParseCA(file, text)
	if err != nil {
		return err
	}

	err = s.asCaller(func() error {
		if exists(file) || exists(trustFile) {
			return conflict("specify a new file", "refusing to overwrite %s or %s", file, trustFile)
		}
		if err := node.WriteFile(file, text, 0o600); err != nil {
			return err
		}
		return node.WriteFile(trustFile, slices.Concat(current.Trusted().PEM(), ca.Certificate()), 0o644)
	})
	if err != nil {
		return err
	}

	result := struct {
		CAFile    string `json:"ca_file"`
		TrustFile string `json:"trust_file"`
	}{file, trustFile}
	return s.a.PrintResult(result, func(t *cli.Table) {
		t.Row("new CA", file+" (a secret)")
		t.Row("next", "give "+trustFile+" to all clients, in place of "+production.TrustFile)
		t.Row("then", "on each member: agentos node certificate --api-ca "+cli.ShellQuote(file))
	})
}
