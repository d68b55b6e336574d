'use strict';
// kafkajs over SASL_SSL, for ci_security: as secure-go, with the same arguments.
const fs = require('fs');
const { Kafka, logLevel } = require('kafkajs');

const [ca, username, right, address, topic] = process.argv.slice(2);

async function thereAndBack(mechanism, password) {
  const kafka = new Kafka({
    brokers: [address],
    ssl: { ca: fs.readFileSync(ca) },
    sasl: { mechanism, username, password },
    logLevel: logLevel.NOTHING,
    connectionTimeout: 30000,
    authenticationTimeout: 30000,
    retry: { retries: password === right ? 10 : 0 },
  });
  const producer = kafka.producer();
  const consumer = kafka.consumer({ groupId: mechanism, maxWaitTimeInMs: 100 });
  await producer.connect();
  const [{ baseOffset }] = await producer.send({ topic, messages: [{ value: mechanism }] });
  await consumer.subscribe({ topic, fromBeginning: true });
  return new Promise(done =>
    consumer.run({ eachMessage: async ({ message }) => message.offset === baseOffset && done(String(message.value)) }),
  );
}

(async () => {
  for (const mechanism of ['plain', 'scram-sha-256', 'scram-sha-512']) {
    const said = await thereAndBack(mechanism, right).catch(String);
    console.log(said === mechanism ? 'ok' : 'FAIL', mechanism, said);
  }
  const said = await thereAndBack('plain', 'wrong').catch(String);
  console.log(/authentication failed/i.test(said) ? 'ok' : 'FAIL', 'a wrong password:', said);
  process.exit();
})();
