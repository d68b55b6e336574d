package broker

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

const scramIterations = 4096

// SyncPassword leaves the user with a credential for this mechanism alone.
// The broker cannot compare passwords, so the caller says whether it has changed.
func (k *Kafka) SyncPassword(ctx context.Context, user, mechanism, password string, changed bool) error {
	kind := kadm.ScramSha256 // PLAIN is checked against it, too
	if mechanism == kadm.ScramSha512.String() {
		kind = kadm.ScramSha512
	}
	exists, err := k.deleteCredentials(ctx, user, kind)
	if err != nil || exists && !changed {
		return err
	}
	return k.alterUser(ctx, user, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kind, Iterations: scramIterations, Password: password}})
}

// DeleteUser deletes the user's credentials and ACLs.
func (k *Kafka) DeleteUser(ctx context.Context, user string) error {
	if _, err := k.deleteCredentials(ctx, user, 0); err != nil {
		return err
	}
	if _, err := k.SyncACLs(ctx, user, nil); !errors.Is(err, kerr.SecurityDisabled) {
		return err
	}
	return nil
}

func (k *Kafka) deleteCredentials(ctx context.Context, user string, except kadm.ScramMechanism) (kept bool, err error) {
	users, err := k.admin.DescribeUserSCRAMs(ctx, user)
	if err = cmp.Or(err, users[user].Err); err != nil && !errors.Is(err, kerr.ResourceNotFound) {
		return false, err
	}
	for _, credential := range users[user].CredInfos {
		if credential.Mechanism == except {
			kept = true
		} else if err := k.alterUser(ctx, user, []kadm.DeleteSCRAM{{User: user, Mechanism: credential.Mechanism}}, nil); err != nil {
			return false, err
		}
	}
	return kept, nil
}

func (k *Kafka) alterUser(ctx context.Context, user string, deletions []kadm.DeleteSCRAM, upserts []kadm.UpsertSCRAM) error {
	altered, err := k.admin.AlterUserSCRAMs(ctx, deletions, upserts)
	return cmp.Or(err, explained(altered[user].Err, altered[user].ErrMessage))
}
