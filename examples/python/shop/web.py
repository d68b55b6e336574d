"""The web application:  gunicorn --workers 4 --preload web:app"""
# mypy: disable-error-code="import-not-found, untyped-decorator"

import json

from flask import Flask, request
from shop import orders

import chronik

app = Flask(__name__)
Response = tuple[dict[str, object], int]


@app.post('/orders')
def take_order() -> Response:
    match request.get_json():
        case {'item': str(item), 'cents': int(cents)} if cents > 0:
            number = orders.enqueue(json.dumps({'item': item, 'cents': cents}).encode())  # returns after the fsync
            return {'number': number}, 202
        case _:
            return {'error': 'an order has an item, and its price in cents'}, 400


@app.get('/status')
def status() -> Response:
    return orders.counts()._asdict(), 200


@app.errorhandler(chronik.Error)
def unavailable(error: chronik.Error) -> Response:
    app.logger.warning('%s: %s', request.path, error)
    return {'error': error.name, 'may_have_happened': chronik.may_have_happened(error)}, 503
