<?php

// Overdue's hook in plain PHP; see docs/reference/hooks.md.
// Adapt the query for the order, and the functions in shop.php.

declare(strict_types=1);

// With display_errors, PHP would return 200 after an exception.
http_response_code(500);

require __DIR__ . '/shop.php';

$key = base64_decode(str_replace('whsec_', '', (string) getenv('OVERDUE_SHOP_HOOK_KEY')), true);
if ($key === false || strlen($key) < 24) {
    throw new RuntimeException('set OVERDUE_SHOP_HOOK_KEY to one whsec_ key that Overdue has too');
}

$body = (string) file_get_contents('php://input');
$id = $_SERVER['HTTP_WEBHOOK_ID'] ?? '';
$timestamp = (int) ($_SERVER['HTTP_WEBHOOK_TIMESTAMP'] ?? 0);
$signatures = explode(' ', $_SERVER['HTTP_WEBHOOK_SIGNATURE'] ?? '');

$expected = 'v1,' . base64_encode(hash_hmac('sha256', "$id.$timestamp.$body", $key, true));
$matches = array_filter($signatures, fn (string $signature): bool => hash_equals($expected, $signature));
if ($matches === [] || abs(time() - $timestamp) > 300) {
    http_response_code(401);
    exit;
}

$request = json_decode($body, true, flags: JSON_THROW_ON_ERROR);
if (in_array($request['action'], ['close', 'pay'], true)) {
    // PDO rolls back if an exception ends the script.
    $db = connect();
    $db->beginTransaction();

    $order = $db->prepare('select status, stripe_id from orders where id = ? for update');
    $order->execute([$request['order_id']]);
    [$status, $trade] = $order->fetch(PDO::FETCH_NUM) ?: [null, null];

    if ($status === 'new' && $request['action'] === 'pay') {
        payOrder($db, $request['order_id'], $request['receipt']['transaction_id']);
    } elseif ($status === 'new') {
        // The customer may have begun a payment since Overdue closed the order's trades.
        $isPostponed = $trade !== null && !in_array($trade, array_column($request['trades'], 'trade_no'), true);
        if (!$isPostponed) {
            cancelOrder($db, $request['order_id']);
        }
    }

    $db->commit();
}

http_response_code(200);
echo ($isPostponed ?? false) ? '{"outcome":"later"}' : '{}';
