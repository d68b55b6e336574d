#!/bin/bash
# A project's folder, $state: its authority, certificates, passwords and the options of its nodes. Sourced by deploy.sh.
# shellcheck disable=SC2154

# keep FILE COMMAND...: the file gets the command's whole output, or stays as it is.
keep() {
    "${@:2}" >"$state/$1.new"
    mv "$state/$1.new" "$state/$1"
}

keep_once() { [ -e "$state/$1" ] || keep "$@"; }
new_key() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256; }
certify() { openssl req -config /dev/null -x509 -days 3650 -addext subjectKeyIdentifier=hash "$@"; }

make_credentials() {
    local name
    mkdir -p "$state"
    for name in password admin.key cluster.secret; do keep_once "$name" openssl rand -hex 24; done
    keep_once ca.key new_key
    keep_once ca.pem certify -key "$state/ca.key" -subj "/CN=$PROJECT_NAME authority" \
        -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign
    keep client.properties printf '%s\n' security.protocol=SASL_SSL "ssl.ca.location=$state/ca.pem" \
        sasl.mechanism=SCRAM-SHA-512 sasl.username=admin "sasl.password=$(<"$state/password")"
}

# A later run needs none of these again.
remember_options() {
    keep allow echo "$allow"
    if [ -n "$config" ]; then keep chronik.toml cat "$config"; else keep_once chronik.toml true; fi
    if [ -n "$bucket" ]; then keep bucket echo "$bucket"; else keep_once bucket true; fi
}

# The quotes suit both systemd and the shell. AWS_ACCESS_KEY_ID can make and delete machines, so it stays here.
bucket_variables() {
    local name
    [ -n "${OBJECT_STORE_BACKEND:-}" ] || return 0
    [ "$OBJECT_STORE_BACKEND" = s3 ] || die 'OBJECT_STORE_BACKEND must be s3. Set the options of other stores with --config.'
    [ -n "${S3_BUCKET:-}" ] || die 'OBJECT_STORE_BACKEND=s3 needs S3_BUCKET.'
    for name in OBJECT_STORE_BACKEND "${!S3_@}"; do
        [[ ${!name} != *[$'\n'\']* ]] || die "$name has a single quote or a line break. Set that option with --config."
        echo "$name='${!name}'"
    done
}

# node_certificate NODE ADDRESS: with its key.
node_certificate() {
    new_key | tee "$work/key"
    certify -key "$work/key" -CA "$state/ca.pem" -CAkey "$state/ca.key" -subj "/CN=chronik-node-$1" \
        -addext authorityKeyIdentifier=keyid -addext "subjectAltName=DNS:chronik-node-$1,IP:$2"
}

# node_environment NODE ADDRESS. Peers go by names, so that volumes outlast their machines' addresses.
node_environment() {
    cat - "$state/bucket" <<END
CHRONIK_DATA_DIR=/var/lib/chronik/data
CHRONIK_NODE_ID=$1
CHRONIK_ADVERTISED_ADDR=$2
CHRONIK_KAFKA_PROTOCOL=SASL_SSL
CHRONIK_SSL_KEYSTORE_LOCATION=/etc/chronik/node.pem
CHRONIK_SASL_USERS=admin:$(<"$state/password")
CHRONIK_SUPER_USERS=User:admin
CHRONIK_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer
CHRONIK_ADMIN_API_KEY=$(<"$state/admin.key")
END
    [ "$shape" = single ] || cat <<END
CHRONIK_CLUSTER_PEERS=chronik-node-1,chronik-node-2,chronik-node-3
CHRONIK_CLUSTER_SECRET=$(<"$state/cluster.secret")
CHRONIK_SECURITY_INTER_BROKER_PROTOCOL=SSL
CHRONIK_SSL_TRUSTSTORE_LOCATION=/etc/chronik/ca.pem
END
}

# make_bundle NODE ADDRESS FOLDER: the files for machine.sh's install.
make_bundle() {
    mkdir "$3"
    keep_once "node-$1-$2.pem" node_certificate "$1" "$2"
    cp "$state/node-$1-$2.pem" "$3/node.pem"
    cp "$state/ca.pem" "$state/chronik.toml" "${debs[@]}" "$3"
    node_environment "$1" "$2" >"$3/environment"
}
