package broker

import (
	"cmp"
	"context"
	"errors"
	"slices"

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

	stored, err := k.storedMechanisms(ctx, user)
	if err == nil && (changed || !slices.Contains(stored, kind)) {
		err = k.alterUser(ctx, user, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kind, Iterations: scramIterations, Password: password}})
	}
	if err != nil {
		return err
	}

	// The other credential goes last, because a user without any loses its delegation tokens.
	return k.deleteCredentials(ctx, user, slices.DeleteFunc(stored, func(m kadm.ScramMechanism) bool { return m == kind }))
}

// DeleteUser deletes the user's credentials and ACLs.
func (k *Kafka) DeleteUser(ctx context.Context, user string) error {
	stored, err := k.storedMechanisms(ctx, user)
	if err != nil {
		return err
	}
	if err := k.deleteCredentials(ctx, user, stored); err != nil {
		return err
	}

	if _, err := k.SyncACLs(ctx, user, nil); !errors.Is(err, kerr.SecurityDisabled) {
		return err
	}
	return nil
}

func (k *Kafka) storedMechanisms(ctx context.Context, user string) ([]kadm.ScramMechanism, error) {
	users, err := k.admin.DescribeUserSCRAMs(ctx, user)
	if err = cmp.Or(err, users[user].Err); err != nil && !errors.Is(err, kerr.ResourceNotFound) {
		return nil, err
	}

	var stored []kadm.ScramMechanism
	for _, credential := range users[user].CredInfos {
		stored = append(stored, credential.Mechanism)
	}
	return stored, nil
}

func (k *Kafka) deleteCredentials(ctx context.Context, user string, mechanisms []kadm.ScramMechanism) error {
	for _, mechanism := range mechanisms {
		if err := k.alterUser(ctx, user, []kadm.DeleteSCRAM{{User: user, Mechanism: mechanism}}, nil); err != nil {
			return err
		}
	}
	return nil
}

func (k *Kafka) alterUser(ctx context.Context, user string, deletions []kadm.DeleteSCRAM, upserts []kadm.UpsertSCRAM) error {
	altered, err := k.admin.AlterUserSCRAMs(ctx, deletions, upserts)
	return cmp.Or(err, explained(altered[user].Err, altered[user].ErrMessage))
}
