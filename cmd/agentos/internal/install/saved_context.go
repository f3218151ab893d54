package install

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
	"github.com/nexixai/agentos/cmd/agentos/internal/production"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/node"
)

// urlsFile is in the directory of a context's keys. It has the API URLs that these commands have last
// chosen, so that they notice when the user has set others.
const urlsFile = "api-urls"

// findAccess returns the cluster's context, without its addresses. It passes over names whose keys
// belong to another cluster of the same organisation, such as a rehearsal.
func (s *session) findAccess(view *client.Cluster, chain production.Chain) (*access, error) {
	name := s.options.Organization
	for number := 2; ; number++ {
		c, err := s.newAccess(name)
		if err != nil {
			return nil, err
		}

		saved, err := s.a.SavedContext(name)
		if err != nil {
			return nil, err
		}
		if saved.AdminKeyFile != c.AdminKeyFile { // which these commands leave alone
			saved = cli.NamedContext{}
		}

		inUse := exists(c.AdminKeyFile) || exists(c.KeyFile) || exists(c.CAFile)
		if !inUse || s.isThisCluster(c, saved, view, chain) {
			return c, nil
		}
		name = fmt.Sprintf("%s-%d", s.options.Organization, number)
	}
}

func (s *session) newAccess(name string) (*access, error) {
	dir, err := s.a.KeyDir(name)
	if err != nil {
		return nil, err
	}

	c := &access{TenantID: cmp.Or(s.a.Tenant, FirstTenantID), KeyDir: dir}
	c.Name = name
	c.AdminKeyFile = filepath.Join(dir, production.AdminKey)
	c.KeyFile = filepath.Join(dir, c.TenantID+".key")
	c.CAFile = filepath.Join(dir, filepath.Base(production.APICertificate))

	urls, _ := textfile.Read(filepath.Join(dir, urlsFile)) // without it, saved URLs count as the user's
	c.formerURLs = textfile.Trim(urls)
	return c, nil
}

// isThisCluster reports whether the keys in c's directory may be sent to this machine's node.
func (s *session) isThisCluster(c *access, saved cli.NamedContext, view *client.Cluster, chain production.Chain) bool {
	former := readCertificates(c.CAFile)
	roots := x509.NewCertPool()
	for _, certificate := range slices.Concat(former, readCertificates(saved.CAFile)) {
		roots.AddCert(certificate)
	}

	if chain.Generated() {
		return verifies(roots, chain)
	}

	// A company's CA also signs for other clusters, so the hosts must match too.
	host := production.HostAt(s.options.APIAdvertise).Name
	sameHost := len(former) > 0 && slices.Contains(former.Names(), host)

	known := strings.Split(saved.APIURL+","+c.formerURLs, ",")
	knowsMember := slices.ContainsFunc(apiURLs(view.Members, nil), func(url string) bool { return slices.Contains(known, url) })
	sameCertificate := len(former) > 0 && former[0].Equal(chain[0]) && c.formerURLs == "" // of an interrupted command

	trusted := verifies(roots, chain) || verifies(nil, chain)
	return trusted && (sameHost || knowsMember || sameCertificate)
}

// readCertificates returns the certificates in a file, and none if it can't be read.
func readCertificates(file string) production.Chain {
	text, err := textfile.Read(file)
	if err != nil {
		return nil
	}

	chain, _ := production.ParseChain(file, text)
	return chain
}

// verifies reports whether one of the roots, or of the system's if they are nil, has signed the chain.
func verifies(roots *x509.CertPool, chain production.Chain) bool {
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] {
		intermediates.AddCert(certificate)
	}

	_, err := chain[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates})
	return err == nil
}

// merge gives c the values that the user has changed in the saved context. namedTenant says that the
// command was asked for c's tenant.
func (c *access) merge(saved cli.NamedContext, namedTenant bool) {
	c.APIURL = c.mergeURLs(saved.APIURL, c.standard.APIURL)
	c.AdminURL = cmp.Or(saved.AdminURL, c.AdminURL)

	standard := []string{filepath.Join(c.KeyDir, filepath.Base(production.APICertificate)), filepath.Join(c.KeyDir, production.TrustFile)}
	if !slices.Contains(standard, saved.CAFile) {
		c.CAFile = cmp.Or(saved.CAFile, c.CAFile)
	}
	if namedTenant && saved.Tenant != c.TenantID {
		return
	}

	c.KeyFile = cmp.Or(saved.KeyFile, c.KeyFile)
	c.Tenant = saved.Tenant
	if filepath.Dir(c.KeyFile) == c.KeyDir {
		c.TenantID = strings.TrimSuffix(filepath.Base(c.KeyFile), ".key")
	}
	c.TenantID = cmp.Or(saved.Tenant, c.TenantID)
}

// mergeURLs returns the wanted API URLs, unless the saved ones are the user's, or only in another order.
func (c *access) mergeURLs(saved, wanted string) string {
	untouched := saved == "" || sameItems(saved, c.formerURLs)
	if untouched && !sameItems(saved, wanted) {
		return wanted
	}
	return saved
}

// sameItems reports whether two lists with commas differ at most in their order.
func sameItems(a, b string) bool {
	return slices.Equal(slices.Sorted(strings.SplitSeq(a, ",")), slices.Sorted(strings.SplitSeq(b, ",")))
}

func (c *access) recordURLs(urls string) error {
	return node.WriteFile(filepath.Join(c.KeyDir, urlsFile), []byte(urls+"\n"), 0o600)
}
