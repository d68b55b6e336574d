package controller

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"chronik.example/operator/api"
	"chronik.example/operator/internal/broker"
)

// secrets reads the Secrets of a namespace, each once in a pass.
type secrets struct {
	reader    client.Reader
	namespace string
	known     map[string]*corev1.Secret
}

func (o *operator) secrets(namespace string) secrets {
	return secrets{o, namespace, map[string]*corev1.Secret{}}
}

// value drops a final newline, as chronikd does for its admin key.
func (s secrets) value(ctx context.Context, key api.SecretKey) (string, error) {
	if s.known[key.Name] == nil {
		secret := &corev1.Secret{}
		if err := s.reader.Get(ctx, client.ObjectKey{Namespace: s.namespace, Name: key.Name}, secret); err != nil {
			return "", err
		}
		s.known[key.Name] = secret
	}
	if value := bytes.TrimRight(s.known[key.Name].Data[key.Key], "\r\n"); len(value) > 0 {
		return string(value), nil
	}
	return "", fmt.Errorf("the Secret %s has no value for %s", key.Name, key.Key)
}

// trust returns the TLS settings for servers that have this Secret, or nil for an empty name.
func (s secrets) trust(ctx context.Context, name string) (*tls.Config, error) {
	if name == "" {
		return nil, nil
	}
	chain, err := s.value(ctx, api.SecretKey{Name: name, Key: corev1.TLSCertKey})
	if err != nil {
		return nil, err
	}
	config, err := broker.Trust([]byte(chain), s.known[name].Data[corev1.TLSPrivateKeyKey], s.known[name].Data["ca.crt"])
	if err != nil {
		return nil, fmt.Errorf("the Secret %s: %w", name, err)
	}
	return config, nil
}
