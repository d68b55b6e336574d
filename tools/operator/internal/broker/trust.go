package broker

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
)

// Trust returns the TLS settings for servers that have this certificate. All arguments are PEM; authority may be empty.
// Pods are dialled by address, so the expected name comes from the certificate. It also serves as the client's certificate.
func Trust(chain, key, authority []byte) (*tls.Config, error) {
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	config.RootCAs.AppendCertsFromPEM(authority)
	config.RootCAs.AppendCertsFromPEM(chain)
	switch leaf := pair.Leaf; {
	case len(leaf.DNSNames) > 0:
		config.ServerName = strings.Replace(leaf.DNSNames[0], "*", "node", 1)
	case len(leaf.IPAddresses) > 0:
		config.ServerName = leaf.IPAddresses[0].String()
	default:
		return nil, errors.New("the certificate has no subject alternative name")
	}
	return config, nil
}
