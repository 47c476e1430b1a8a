<?php
// Answers with every value that PHP finds for email at /flat, or else for user[email], as a JSON array.
declare(strict_types=1);

/** @return list<string> */
function fields(array $params): array
{
    $isFlat = str_starts_with($_SERVER['REQUEST_URI'], '/flat');
    $value = $isFlat ? ($params['email'] ?? []) : ($params['user']['email'] ?? []);
    return array_values(array_filter((array) $value, 'is_string'));
}

echo json_encode([...fields($_POST), ...fields($_GET)], JSON_INVALID_UTF8_SUBSTITUTE);
