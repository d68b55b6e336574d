//! Picks values out of the broker's responses, and quotes text. The broker's JSON is valid, so nothing here checks it.

/// Splits an array into its items, or an object into names and values by turns. Each part stays JSON.
pub fn parts(json: &str) -> Vec<&str> {
    let (mut found, mut start, mut depth, mut in_text, mut is_escaped) = (Vec::new(), 0, 0, false, false);
    for (at, byte) in json.bytes().enumerate() {
        if in_text {
            in_text = is_escaped || byte != b'"';
            is_escaped = !is_escaped && byte == b'\\';
            continue;
        }

        if depth == 1 && b",:]}".contains(&byte) {
            found.extend(Some(json[start..at].trim()).filter(|part| !part.is_empty()));
            start = at + 1;
        }

        match byte {
            b'"' => in_text = true,
            b'[' | b'{' if depth == 0 => (depth, start) = (1, at + 1),
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
    }
    found
}

/// Returns a member's value. A missing one is `null`.
pub fn member<'a>(object: &'a str, name: &str) -> &'a str {
    parts(object).chunks_exact(2).find(|pair| pair[0].trim_matches('"') == name).map_or("null", |pair| pair[1])
}

/// Returns the text of a string, and `None` for another value.
pub fn text(json: &str) -> Option<String> {
    let mut rest = json.strip_prefix('"')?.strip_suffix('"')?;
    let mut units = Vec::new(); // two escapes may be one character
    while let Some((plain, escape)) = rest.split_once('\\') {
        let (unit, len) = match escape.bytes().next()? {
            b'u' => (u16::from_str_radix(escape.get(1..5)?, 16).ok()?, 5),
            b'b' => (8, 1),
            b't' => (9, 1),
            b'n' => (10, 1),
            b'f' => (12, 1),
            b'r' => (13, 1),
            other => (other.into(), 1),
        };
        units.extend(plain.encode_utf16().chain([unit]));
        rest = escape.get(len..)?;
    }
    Some(String::from_utf16_lossy(&units) + rest)
}

/// Returns the bytes of a string with base64, and `None` for another value.
pub fn base64(json: &str) -> Option<Vec<u8>> {
    const DIGITS: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let values: Vec<_> = text(json)?.bytes().filter_map(|byte| DIGITS.iter().position(|&digit| digit == byte)).collect();

    let bytes = values.chunks(4).flat_map(|group| {
        let bits = group.iter().fold(0, |bits, &value| (bits << 6) | value as u32) << (6 * (4 - group.len()));
        bits.to_be_bytes().into_iter().take(group.len()).skip(1)
    });
    Some(bytes.collect())
}

/// Returns the text as a string of JSON.
pub fn quote(text: &str) -> String {
    let escape = |c: char| if c < ' ' || c == '"' || c == '\\' { format!("\\u{:04x}", u32::from(c)) } else { c.into() };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
