package tls

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"

	"golang.org/x/crypto/acme"
)

const accountFile = "acme_account+key"

// accountKey returns the store's account key. A store without one gets that of the cache directory, or else a new one.
func (a *acmeClient) accountKey(ctx context.Context, store SharedStore) (crypto.Signer, error) {
	own := a.dir.read(accountFile)
	var text string
	err := store.Update(ctx, "account", func(stored string) (string, error) {
		for _, text = range []string{stored, own} {
			if parseAccountKey(text) != nil {
				return text, nil
			}
		}
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err == nil {
			text, err = encodePEM(key, nil)
		}
		return text, err
	})
	if err != nil {
		return nil, storeError{err}
	}
	if parseAccountKey(own) == nil {
		if err := a.dir.create(accountFile, text); err != nil {
			a.log.Warn("cannot save the ACME account key", "error", err)
		}
	}
	return parseAccountKey(text), nil
}

// parseAccountKey returns nil unless text begins with a private key.
func parseAccountKey(text string) crypto.Signer {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return nil
	}
	if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
		return key
	}
	key, _ := x509.ParsePKCS8PrivateKey(block.Bytes)
	signer, _ := key.(crypto.Signer)
	return signer
}

// signIn gives client the account, and registers it unless the authority knows it. Each order does so, because the authority
// may be a new one, or may have lost its accounts.
func (a *acmeClient) signIn(ctx context.Context, client *acme.Client, store SharedStore) (err error) {
	a.registering.Lock()
	defer a.registering.Unlock()
	if client.Key, err = a.accountKey(ctx, store); err != nil {
		return err
	}
	directory, err := client.Discover(ctx)
	if err != nil {
		return err
	}
	// Some authorities accept a binding only once, so an existing account is looked up without it.
	needsBinding := a.o.EABKeyID != "" || directory.ExternalAccountRequired
	if needsBinding {
		known, err := client.GetReg(ctx, "")
		if err == nil {
			client.KID = acme.KeyID(known.URI)
			return nil
		}
		if explainOrder(err).outage {
			return err
		}
	}
	account := new(acme.Account)
	if a.o.EABKeyID != "" {
		account.ExternalAccountBinding = &acme.ExternalAccountBinding{KID: a.o.EABKeyID, Key: a.o.EABKey}
	}
	if a.o.Email != "" {
		account.Contact = []string{"mailto:" + a.o.Email}
	}
	if _, err = client.Register(ctx, account, acme.AcceptTOS); errors.Is(err, acme.ErrAccountAlreadyExists) {
		return nil
	}
	if err != nil && needsBinding {
		return bindingError{err}
	}
	return err
}
