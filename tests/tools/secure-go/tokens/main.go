// franz-go for test_tokens.py. With a provider's URL it logs in with OAUTHBEARER, and with an id and a password with a delegation token. It produces
// numbers to the topic of its name until its standard input ends, and prints how many.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func token(context.Context) (oauth.Auth, error) {
	var grant struct {
		Token string `json:"access_token"`
	}
	request, err := http.NewRequest("POST", os.Args[3], nil)
	check(err)
	request.SetBasicAuth(os.Args[1], "secret")
	response, err := http.DefaultClient.Do(request)
	check(err)
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&grant)
	return oauth.Auth{Token: grant.Token}, err
}

func main() {
	login := oauth.Oauth(token)
	if len(os.Args) > 4 {
		login = scram.Auth{User: os.Args[3], Pass: os.Args[4], IsToken: true}.AsSha512Mechanism()
	}
	client, err := kgo.NewClient(kgo.ClientID(os.Args[1]), kgo.DefaultProduceTopic(os.Args[1]), kgo.SeedBrokers(strings.Split(os.Args[2], ",")...), kgo.SASL(login))
	check(err)
	defer client.Close()
	running, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	n := 0
	for ; n == 0 || running.Err() == nil; n++ {
		check(client.ProduceSync(context.Background(), kgo.StringRecord(fmt.Sprint(n))).FirstErr())
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Println(n)
}
